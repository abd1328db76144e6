package transactions_test

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAContextThatOutlivesItsTransaction(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		for source, inTx := range s.sources() {
			var kept context.Context
			keep := func(ctx context.Context) error { kept = ctx; return nil }
			before := s.database.Count("event")
			_ = inTx(t.Context(), thenFail(keep))
			s.wantError("rolled back", s.fireAll(kept))
			s.must(s.fireAll(waybill.WithTx(kept, nil)))

			s.must(inTx(t.Context(), keep))
			if source == "WithTx" { // Waybill can't see how it has ended
				s.wantError("has ended", s.fireAll(kept))
				kept = waybill.WithTx(kept, nil)
			}
			s.must(s.fireAll(kept))
			if fired := s.database.Count("event") - before; fired != 2 {
				t.Errorf("%d events after %s, want 2", fired, source)
			}
		}
	})
}

func TestAContextThatOutlivesItsSavepoint(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		s.must(s.inTx(t.Context(), func(outer context.Context) error {
			var kept context.Context
			_ = s.inTx(outer, thenFail(func(ctx context.Context) error { kept = ctx; return nil }))
			s.wantError("rolled back", s.fireAll(kept))
			s.wantError("rolled back", errOf(s.store.Fire(kept, waybill.TxFrom(kept), placed{})))
			s.wantError("rolled back", s.exec(kept, `INSERT INTO orders VALUES (1)`))
			return nil
		}))
	})
}

func TestAnAlertCanSurviveARollback(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "sqlite" { // it has only one writer
			return
		}
		s := newShop(t, driver)
		for _, inTx := range s.sources() {
			_ = inTx(t.Context(), thenFail(func(ctx context.Context) error {
				s.must(s.fireAll(waybill.WithTx(ctx, nil)))
				return s.fireNow(waybill.WithTx(ctx, nil))
			}))
		}
		s.wantError(errRefused.Error(), s.lastError(s.store, thenFail(func(ctx context.Context) error {
			s.must(errOf(store.From(ctx).FireAll(ctx, placed{})))
			s.must(errOf(store.From(ctx).FireAll(waybill.WithTx(ctx, nil), placed{})))
			return errOf(ops.Pause(waybill.WithTx(ctx, nil), store.From(ctx), store.PauseRequest{Lane: "mail", Reason: "test"}))
		})))
		if n := s.database.Count("event WHERE name = 'placed'"); n != 7 || s.database.Count("pause") != 1 {
			t.Errorf("%d events, want 7 and the pause", n)
		}
	})
}

func TestAStoreFindsItsTransactionAroundThatOfAnotherDatabase(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s, other := newShop(t, driver), newShop(t, "stdlib")
		fireInside := func(ctx context.Context) error {
			return other.inTx(ctx, func(ctx context.Context) error {
				s.must(errOf(s.tasks.EnqueueContext(ctx, s.task())))
				_, closeRows, err := other.query(ctx, `SELECT 1`)
				s.must(err)
				defer closeRows()
				return s.fireAll(ctx)
			})
		}
		_ = s.inTx(t.Context(), thenFail(fireInside))
		s.must(s.inTx(t.Context(), fireInside))
		if own, others := s.database.Count("event"), other.database.Count("event"); own != 2 || others != 0 {
			t.Errorf("the store has %d events and the other database %d, want 2 and 0", own, others)
		}
	})
}
