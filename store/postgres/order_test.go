package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestOrderedStartWaitsForOpenTransactions(t *testing.T) {
	t.Parallel()
	starts := newClaimStarts()
	for _, claim := range []struct{ oldest, own, newest, want int64 }{
		{oldest: 5, own: 10, newest: 100},
		{oldest: 5, own: 20, newest: 200}, // transaction 5 is still open
		{oldest: 15, own: 30, newest: 300, want: 100},
		{oldest: 40, own: 40, newest: 150, want: 150}, // the claim got the first rows of transaction 15
	} {
		got, ok := starts.passMark(claim.oldest, orderMark{claim.own, time.Unix(claim.newest, 0)})
		if ok != (claim.want > 0) || ok && got.Unix() != claim.want {
			t.Errorf("%+v: got %d, %t", claim, got.Unix(), ok)
		}
	}
}

func TestOrderOfCommitsInAnotherNamespace(t *testing.T) {
	t.Parallel()
	ctx, pool, reg := t.Context(), setup(t, 2).pool, waybill.NewRegistry()
	reg.Add(waybill.Receiver{Key: orderedReceiver, Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	s, err := New(pool, reg, Options{Namespace: "shop"})
	if err == nil {
		_, err = s.Migrate(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	err = pgx.BeginFunc(ctx, pool, func(early pgx.Tx) error {
		event := waybill.Event{Name: "e", Payload: []byte(`{}`)}
		_, first := s.FireNow(ctx, event)
		_, second := s.Fire(ctx, early, event)
		return errors.Join(first, second)
	})
	rows, claimErr := s.Claim(ctx, store.ClaimRequest{Relay: "r", Receivers: []string{orderedReceiver}, Limit: 2, Lease: time.Minute})
	if len(rows) != 2 || rows[0].DeliveryID > rows[1].DeliveryID {
		t.Errorf("claimed %+v: %v", rows, errors.Join(err, claimErr))
	}
}
