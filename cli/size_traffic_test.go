package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/files"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/sizing"
)

func TestSizeFromCounts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		size := func(text string, flags ...string) (answer struct {
			Slots int `json:"slots_needed"`
		}) {
			args := append([]string{"size", "--json", "--run", "1s", "--receiver-count", "1", "--arrivals-from", b.file("counts.csv", text)}, flags...)
			if err := json.Unmarshal([]byte(b.succeeds(args...).out), &answer); err != nil {
				t.Fatal(err)
			}
			return answer
		}
		counts := func(rows, seconds, jobs int) string {
			text := "Time,count\n"
			for i := range rows {
				text += fmt.Sprintf("%d,%d\n", 1772616600+i*seconds, jobs)
			}
			return text
		}
		if got := size(counts(10, 60, 19*60)); got.Slots < 19 || got.Slots > 21 {
			t.Errorf("19 jobs a second: %+v", got)
		}
		if got := size(counts(10, 60, 19*60), "--interval", "0"); got.Slots < 150 {
			t.Errorf("a minute's jobs at once: %+v", got)
		}
		// The minutes outside a sample count too. A real one would take too long to replay here.
		jobs, err := files.Read(strings.NewReader(counts(4, 60, 1)), "counts.csv", files.Format{})
		if err != nil {
			t.Fatal(err)
		}
		jobs.Runs = slices.Repeat([]time.Duration{time.Second}, len(jobs.Due))
		jobs.Minutes, jobs.Period = slices.Repeat([]float64{19 * 60}, 1000), files.Period{To: 4 * time.Minute}
		q := planner.Question{Load: sizing.NewLoad(0)}
		source, err := planner.FromFile("counts.csv", jobs, q)
		if err != nil {
			t.Fatal(err)
		}
		r, err := planner.Answer(t.Context(), source, planner.Request{Question: q})
		if err != nil || r.Slots != 20 || !r.Replay.Sampled || !strings.Contains(r.Doubt, "shorter than 1m") {
			t.Errorf("a sample: %+v, %v", r, err)
		}
	})
}

func TestSizeForAWait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: a, event: '*', exec: ['true']}\n")
		b.backend = "local:"
		b.fails(6, []string{"30 finished runs"}, "size", "--live", "--wait", "5s", "--check")
		b.fire(35)
		b.succeeds("relay", "--once")
		file := " --arrivals-from " + b.file("jobs.csv", "enqueued_at,duration_seconds\n"+strings.Repeat("2026-03-02 09:00:00,2\n", 100))
		for _, c := range []struct {
			args   string
			status int
			want   string
		}{
			// A slot starts three of these runs within 5 s.
			{"size --wait 5s --json" + file, 0, `"slots_needed": 33`},
			{"size --wait 5s --slots 33 --check" + file, 0, "Monday, Mar 2 at 09:00 UTC"},
			{"size --wait 5s --slots 32 --check" + file, 5, "With 32 slots, the p99 wait comes to 6s"},
			{"size --wait 1s --check" + file, 6, "nothing to check: pass the slots"},
			{"size --growth 2" + file, 0, "run 7 workers with 10 slots each"},
			{"size --slots 8 --processes 2" + file, 0, "Run 9 workers with 4 slots each"},
			{"size --run 4s --cv 0" + file, 0, "Run 5 workers"},
			{"size --rate-limit 1/s" + file, 0, "the rate limit of 1/s alone"},
			{"size --within 1h" + file, 2, "can't be combined"},
			{"simulate --slots 1" + file, 0, "3m2"},
			{"size --live --since 1h --slots 10 --wait 1m --check", 0, "This replays 35 deliveries"},
			{"size --live --wait 1m --check", 5, "No worker is running"},
			{"size --live --since 2h --until 1h", 1, "30 finished runs"},
			{"size --live --since 2200-01-01", 1, "30 finished runs"},
			// By Erlang's formula, the p99 wait is 66 s with 3 slots and 14 s with 4.
			{"size --arrivals 1/min --run 1m --wait 70s", 0, "Use 3 slots to start 99% of deliveries within 1m10s."},
			{"size --arrivals 1/min --run 1m --wait 60s --slots 3 --check", 5, "the p99 wait is 1m6s"},
			{"size --arrivals 1/min --run 1m --wait 60s --slots 4 --check", 0, "assumes evenly random arrivals"},
			{"size --backlog 1000 --run 1s --wait 10s", 0, "Use 99 slots"},
			{"size --backlog 1000 --run 1s --wait 10s --rate-limit 5", 0, "5/s is too slow to start"},
		} {
			if got := b.run(allUsable(c.args)...); got.status != c.status || !strings.Contains(got.out+got.err, c.want) {
				t.Errorf("%s: want status %d and %q, got %+v", c.args, c.status, c.want, got)
			}
		}
		// Scripts that don't ask for a replay get the values of the current load, which is none.
		for flags, want := range map[string]bool{"": false, "--wait 5s": true, "--since 1h": true, "--growth 2": true} {
			out := b.succeeds(strings.Fields("size --live --slots 10 --json " + flags)...).out
			if strings.Contains(out, "\n  \"slots_needed\"") != want || !strings.Contains(out, `"replay"`) {
				t.Errorf("with %q: %s", flags, out)
			}
		}
	})
}
