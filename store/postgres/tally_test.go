package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// A session that locks the figures of this minute stops no heartbeat, and no call for longer
// than its timeout.
func TestALockedTallyStopsNoHeartbeat(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 4)
		hasty := b.open(b.pool, Options{Timeout: 500 * time.Millisecond})
		tx, err := b.pool.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(context.Background())
		run(t, tx, "LOCK TABLE waybill.tally IN EXCLUSIVE MODE")
		did := []store.Tally{{Receiver: "mail", Succeeded: 1}}
		if err := hasty.AddTally(t.Context(), did); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beside a lock: got %v, want the end of its time", err)
		}
		if err := b.store.Heartbeat(t.Context(), store.Process{ID: "worker", Kind: "worker"}); err != nil {
			t.Error(err)
		}
		if err := tx.Rollback(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := b.store.AddTally(t.Context(), did); err != nil {
			t.Error(err)
		}
	})
}

// Tests move the clock, as waybilltest.Advance does, while a relay is in the middle of a transaction.
func TestMovingTheClockDoesNotAgeATransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 4)
		tx, err := b.pool.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(context.Background())
		run(t, tx, "SELECT pg_current_xact_id()")
		b.store.SetClockOffset(12 * time.Hour)
		if found, err := b.store.Database(t.Context()); err != nil || found.Transaction != "" {
			t.Errorf("got %+v, %v", found, err)
		}
	})
}
