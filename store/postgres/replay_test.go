package postgres

import (
	"context"
	"errors"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// PostgreSQL refuses all statements of a transaction after one has failed. A replay goes on
// behind a Targets function whose statement fails.
func TestReplayAfterAFailedStatement(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		b.fire(3)
		reg := waybill.NewRegistry("shop")
		waybill.Declare[orderPlaced](reg, "order.placed")
		targets := func(ctx context.Context, order orderPlaced) (targets []waybill.Target, err error) {
			var share int
			err = TxFrom(ctx).QueryRow(ctx, "SELECT 10 / ($1::integer - 2)", order.ID).Scan(&share)
			return []waybill.Target{{Name: "x"}}, err
		}
		waybill.OnEach(reg, "fan", targets, func(context.Context, orderPlaced, string) error { return nil })
		s, err := newStore(b.pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		created, err := s.Replay(t.Context(), "fan", store.EventFilter{})
		var skipped *store.SkippedError
		if created != 2 || !errors.As(err, &skipped) || len(skipped.Events) != 1 {
			t.Errorf("created %d deliveries, %v; want 2 and one skipped event", created, err)
		}
		if n := count(t, b.pool, "SELECT count(*) FROM waybill.delivery WHERE receiver = 'fan'"); n != 2 {
			t.Errorf("%d deliveries, want 2", n)
		}
	})
}
