//go:build system || soak

package outage_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/outage"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestOneSuccessWakesALargeBacklog(t *testing.T) {
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		ctx, reg, backlog := t.Context(), waybill.NewRegistry("shop"), soak.Size(2000, 100_000)
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		reg.Add(waybill.Receiver{Key: "publish", Event: "posted", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := db.Open(reg)
		event := []any{waybill.Event{Name: "posted", Payload: []byte("{}")}}
		for range backlog / 2000 {
			must(st.FireAll(ctx, slices.Repeat(event, 2000)...))
		}
		rows, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"publish"}, Limit: 1, Lease: time.Hour})
		must(rows, err)
		must(st.Ack(ctx, []store.Ack{{Message: rows[0].Message, Status: waybill.Pending, Deferred: true, DeferredAs: store.Unavailable}}))
		since, until := time.Now().Add(-time.Hour), db.Time(time.Now().Add(time.Hour))
		db.Exec(`UPDATE #delivery SET deferred_as = 'unavailable', last_error = 'down', available_at = ` + until +
			`, deferred_at = ` + db.Time(since) + `, taken_at = ` + db.Time(since))

		w, began := outage.NewWatcher(st, slog.Default()), time.Now()
		defer w.Start(ctx, nil)()
		w.Recorded(&waybill.Delivery{ID: rows[0].DeliveryID, Receiver: "publish", DeferredAt: since, ClaimedAt: began}, store.Ack{Status: waybill.Succeeded})
		var slowest time.Duration
		for left := backlog; left > 0; {
			before := left
			poll.Until(t, "more deliveries to wake", func() bool {
				time.Sleep(soak.Size(0, time.Second)) // a count reads the whole backlog
				firedAt := time.Now()
				must(st.FireAll(ctx, event...))
				slowest = max(slowest, time.Since(firedAt))
				left = db.Count(`delivery WHERE status = 'pending' AND receiver = 'publish' AND available_at = ` + until)
				return left < before
			})
		}
		t.Logf("woke %d in %s; the slowest Fire took %s", backlog, time.Since(began), slowest)
	})
}
