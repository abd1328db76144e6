package web

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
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
		b.has("/sizing/mail", "measured p99 wait was 11s, and the replay gives 11s for today's 3 slots", "Traffic and backlog", "Worst time")
		b.has("/sizing/mail?wait=3.5s&since=55s&growth=2", "with 18 slots", "This replays 72 deliveries",
			"bridge size --live --lane mail --wait 3.5s --since 55s --growth 2</pre>")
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
