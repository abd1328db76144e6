package ops_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestRetryEndsIsolation(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		check := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "video", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		ctx, st, event := t.Context(), db.Open(reg), waybill.Event{Name: "uploaded", Payload: []byte(`{}`)}
		check(st.FireAll(ctx, event, event, event, event, event))
		db.Exec(`UPDATE #delivery SET starts = 3`)
		rows, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"video"}, Limit: 3, Lease: time.Hour})
		check(nil, err)
		check(st.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{rows[0].Message}}))
		check(st.Release(ctx, store.ReleaseRequest{Claims: []waybill.Message{rows[1].Message}, Delay: time.Hour}))

		for _, c := range []struct {
			action ops.Action
			want   int
		}{{ops.Action{}, 0}, {ops.Action{Waiting: true, DryRun: true}, 4}, {ops.Action{Waiting: true}, 4}, {ops.Action{Waiting: true}, 0}} {
			if n, _, err := ops.Retry(ctx, st, store.Filter{Receiver: "video"}, c.action); n != c.want || err != nil {
				t.Errorf("%+v retried %d deliveries, %v; want %d", c.action, n, err, c.want)
			}
		}
		if waiting, running := db.Count("delivery WHERE starts = 2"), db.Count("delivery WHERE starts = 4"); waiting != 4 || running != 1 {
			t.Errorf("%d waiting deliveries were changed and %d running ones were not, want 4 and 1", waiting, running)
		}
	})
}
