package web

import (
	"context"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

func TestSizingReplaysRecurringBursts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		logger, _ := logtest.New()
		running.Go(func() { _ = bridge.Run(ctx, b.store, local.New(), bridge.Options{Slots: 3, Logger: logger}) })
		for range 3 {
			if _, err := b.store.FireAll(t.Context(), slices.Repeat([]any{order}, 36)...); err != nil {
				t.Fatal(err)
			}
			time.Sleep(25 * time.Second)
		}
		b.has("/sizing/mail", "With today's 1 worker, the p99 wait comes to 11s", "match the measured ones", "Wait by number of workers", "The worst time")
		b.has("/sizing/mail?wait=3.5s&since=55s&growth=2", "run 6 workers with 3 slots each", "This replays 72 deliveries",
			"bridge "+identity.FlagsOf(t.Context(), b.store)+" size --live --lane mail --wait 3.5s --since 55s --growth 2</pre>")
		b.has("/api/sizing/mail?wait=3.5", `"slots_needed":9`, `"disagrees":false`)
		for _, query := range []string{"", "question=today", "question=growth&growth=2"} {
			if strings.Contains(b.get(http.StatusOK, "/api/sizing/mail?"+query), "wait_goal_seconds") {
				t.Errorf("the API answers %q for a wait that nobody has asked about", query)
			}
		}
		b.has("/sizing/mail?arrivals=1/min&run=1m&wait=70s", "Use 3 slots to start 99%", "evenly random")
		for _, query := range []string{"since=1s", "since=soon", "since=1h&backlog=5", "wait=-1"} {
			b.get(http.StatusBadRequest, "/sizing/mail?"+query)
		}
	})
}

// sizedLanes have two workers with 5 slots each, and runs of 4 s. Every 20 s, a number of deliveries arrives.
var sizedLanes = map[string]struct {
	burst  int
	limit  waybill.Limit
	answer string
}{
	"healthy":    {burst: 16, answer: "Run 2 workers with 5 slots each. 99% of the deliveries"},
	"overloaded": {burst: 60, answer: "Run 6 workers with 5 slots each. 99% of the deliveries"},
	"limited":    {burst: 30, limit: waybill.Limit{Rate: 1}, answer: "No number of workers keeps the p99 wait within 5s"},
}

// sizedLane returns the dashboard of one of sizedLanes after two minutes. Its workers run until the test ends.
func sizedLane(t *testing.T, name string) *sizingBundle {
	t.Helper()
	c, reg := sizedLanes[name], waybill.NewRegistry("shop")
	receiver := waybill.Receiver{Key: "mail.receipt", Event: "*", Run: func(context.Context, *waybill.Delivery) error {
		time.Sleep(4 * time.Second)
		return nil
	}}
	if receiver.Lane = "mail"; c.limit.Rate > 0 {
		receiver.Flow = &waybill.Flow{Limit: c.limit}
	}
	reg.Add(receiver)
	b := &sizingBundle{t: t, store: sqlitetest.Memory(t, reg)}
	var err error
	if b.handler, err = New(Config{Store: b.store, Who: anyone}); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	logger, _ := logtest.New()
	queue := local.New()
	for range 2 {
		running.Go(func() { _ = bridge.Run(t.Context(), b.store, queue, bridge.Options{Slots: 5, Logger: logger}) })
	}
	for range 6 {
		if _, err := b.store.FireAll(t.Context(), slices.Repeat([]any{order}, c.burst)...); err != nil {
			t.Fatal(err)
		}
		time.Sleep(19900 * time.Millisecond)
	}
	return b
}

func TestSizingGivesOneAnswer(t *testing.T) {
	t.Parallel()
	for name, c := range sizedLanes {
		bubble.Run(t, name, func(t *testing.T) {
			page := html.UnescapeString(sizedLane(t, name).has("/sizing/mail", "mail.receipt: Use a Timeout of"))
			if _, first, _ := strings.Cut(page, `class="notice`); !strings.Contains(first[:200], "<b>"+c.answer) {
				t.Errorf("the page begins with %.300s", first)
			}
			others := regexp.MustCompile(`not help|keep up|keeping up|Forecast|Backlog gone|throughput|median wait|Slots needed`)
			if found := others.FindAllString(page, -1); found != nil {
				t.Errorf("these compete with the answer: %q", found)
			}
		})
	}
}

func TestSizingTreatsSlotsAndProcessesAsTheirFlags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := sizedLane(t, "healthy")
		for query, want := range map[string][]string{
			"workers=10&processes=1": {"Run 1 worker with 10 slots"},
			"workers=40&processes=2": {"Run 1 worker with 20 slots", `name="processes" value="2"`},
			"workers=40":             {"Run 2 workers with 5 slots"},
			"workers=0":              {"Run 2 workers with 5 slots", "Enter 0 for the slots to have them calculated."},
			"processes=1":            {"Run 2 workers with 5 slots"},
		} {
			b.has("/sizing/mail?question=today&"+query, want...)
		}
		b.has("/api/sizing/mail?wait=5&workers=40&processes=2", `"slots_per_worker":20`)
	})
}
