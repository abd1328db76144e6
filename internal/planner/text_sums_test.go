package planner

import (
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

// valueOf reads a printed number, time or rate, in seconds or per second.
func valueOf(t *testing.T, text string) float64 {
	number, unit, _ := strings.Cut(strings.ReplaceAll(text, ",", ""), "/")
	value, err := strconv.ParseFloat(number, 64)
	if length, notATime := time.ParseDuration(number); notATime == nil {
		return length.Seconds()
	} else if err != nil {
		t.Fatal(err)
	}
	return value / map[string]float64{"": 1, "s": 1, "min": 60, "h": 3600}[unit]
}

func TestCalculationsAddUpAsPrinted(t *testing.T) {
	t.Parallel()
	// A result may be off by half of its last digit.
	seconds := func(v float64) float64 {
		if v < 1 {
			return 0.0005
		} else if v < 60 {
			return 0.05
		}
		return 0.5
	}
	sums := map[string]func(v []float64) (result, leeway float64){
		`is # usable slots ÷ # = #[.,] `: func(v []float64) (float64, float64) {
			_, _, unit := rateParts(v[0] / v[1])
			return v[0] / v[1], 0.005 / unit
		},
		`(?:backlog is|waits) # ÷ # = #`:                     func(v []float64) (float64, float64) { return v[0] / v[1], seconds(v[2]) },
		`# ÷ \(# − # of arrivals\) = #`:                      func(v []float64) (float64, float64) { return v[0] / (v[1] - v[2]), seconds(v[3]) },
		`\(# ÷ # \+ #\) × # = #,`:                            func(v []float64) (float64, float64) { return (v[0]/v[1] + v[2]) * v[3], 0.05 },
		`= #(?: \(\S+\))?\. A reserve of # .*? makes that #`: func(v []float64) (float64, float64) { return v[0] + v[1], 0 },
	}
	random, checked := rand.New(rand.NewPCG(1, 2)), map[string]int{}
	for i := range 200 {
		q := Question{NoWindow: true, Within: time.Hour, Workers: Workers{Receivers: 1}, Load: sizing.Load{
			Backlog: 1 + random.IntN(3000), Workers: 25, Run: 1250 * time.Millisecond, CV: 1, Confidence: 0.99,
		}}
		if i > 0 {
			q.Load.Run = time.Duration(math.Pow(10, 6+5*random.Float64()))
		}
		capacity := 25 / q.Load.Run.Seconds()
		if i%3 == 1 {
			q.Load.Arrivals = 0.8 * capacity * random.Float64()
		} else if i%3 == 2 {
			q.Load.RateLimit = capacity * (0.1 + random.Float64())
		}
		r, err := fromAverages(q)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Join(r.arithmetic(), " ") + " " + r.Reason()
		for pattern, calculate := range sums {
			found := regexp.MustCompile(strings.ReplaceAll(pattern, "#", `(\d(?:[\d.,a-zµ/]*[\da-z])?)`)).FindAllStringSubmatch(text, -1)
			for _, match := range found {
				var values []float64
				for _, printed := range match[1:] {
					values = append(values, valueOf(t, printed))
				}
				if want, leeway := calculate(values); math.Abs(values[len(values)-1]-want) > leeway+1e-9 {
					t.Errorf("%q should come to %g", match[0], want)
				}
				checked[pattern]++
			}
		}
	}
	if len(checked) != len(sums) {
		t.Errorf("only these calculations were found: %v", checked)
	}
}

func TestARateLimitIsExplained(t *testing.T) {
	t.Parallel()
	r, err := fromAverages(Question{Workers: Workers{Receivers: 1}, Load: sizing.Load{
		Backlog: 5000, Workers: 24, Run: time.Second, RateLimit: 10, Confidence: 0.99,
	}})
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(r.arithmetic(), " ") + " " + r.Reason()
	for _, want := range []string{
		"= 24/s, but the rate limit only allows 10/s. The backlog is 5,000 ÷ 10/s",
		"Deliveries wait for the rate limit in the database, where they don't need a lease, so the queue only gets about",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in: %s", want, text)
		}
	}
}
