package mysql_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// The delivery gets its state after the snapshot of the transaction that cancels it.
func TestCancelInTheProgramsTransaction(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		firedBefore     bool
		change          func(s *shop) (run []waybill.Message)
		cancelled, busy int
	}{
		"pending":             {true, func(*shop) []waybill.Message { return nil }, 1, 0},
		"newer and pending":   {false, func(*shop) []waybill.Message { return nil }, 1, 0},
		"queued":              {true, func(s *shop) []waybill.Message { s.claim(1); return nil }, 1, 0},
		"running":             {true, func(s *shop) []waybill.Message { return s.take(s.claim(1)) }, 0, 1},
		"newer and running":   {false, func(s *shop) []waybill.Message { return s.take(s.claim(1)) }, 0, 1},
		"waiting for a retry": {true, func(s *shop) []waybill.Message { s.ack(s.take(s.claim(1)), waybill.Pending); return nil }, 1, 0},
		"settled":             {true, func(s *shop) []waybill.Message { s.ack(s.take(s.claim(1)), waybill.Succeeded); return nil }, 0, 0},
		"newer and settled":   {false, func(s *shop) []waybill.Message { s.ack(s.take(s.claim(1)), waybill.Succeeded); return nil }, 0, 0},
	} {
		inShop(t, name, func(s *shop) {
			var events []int64
			if c.firedBefore {
				events = s.fireNow(1, plain)
			}
			tx := s.begin()
			if !c.firedBefore {
				events = s.fireNow(1, plain)
			}
			run := c.change(s)

			cancelled, busy, err := ops.Cancel(s.ctx, s.store.WithTx(waybill.FromSQL(tx)), store.Filter{Events: events}, ops.Action{By: "shop"})
			s.must(err)
			s.equal("cancelled and busy", []int{cancelled, busy}, []int{c.cancelled, c.busy})
			s.wantFreeProducers()
			s.ack(run, waybill.Succeeded)
			s.must(tx.Commit())
			s.equal("owed", s.count(`waybill_delivery`), 0)
		})
	}
}

func TestCancelTakesItsOwnRowsAndNotThoseOfOpenProducers(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		other, tx := s.begin(), s.begin()
		s.fire(other, order{})
		s.fire(tx, order{})
		s.fireNow(1, plain)
		cancelled, _, err := ops.Cancel(s.ctx, s.store.WithTx(waybill.FromSQL(tx)), store.Filter{Receiver: "mail"}, ops.Action{By: "shop"})
		s.must(err)
		s.equal("cancelled", cancelled, 2)
		s.must(errors.Join(tx.Commit(), other.Commit()))
		s.equal("owed", s.count(`waybill_delivery`), 1)
	})
}

func TestOnlyItsOwnCancelFreesAKeyBeforeTheCommit(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		tx, other, reminder := s.begin(), s.begin(), order{Unique: "reminder"}
		first := s.fireNow(1, func(int) any { return reminder })
		_, _, err := s.store.WithTx(waybill.FromSQL(tx)).Cancel(s.ctx, store.Filter{Events: first})
		s.must(err)
		_, err = s.tryFire(other, reminder)
		s.equal("a duplicate in another transaction", errors.Is(err, waybill.ErrDuplicate), true)
		s.must(other.Commit())

		s.fire(tx, reminder)
		s.must(tx.Rollback())
		s.equal("the first one is owed", s.count(fmt.Sprint(`waybill_delivery WHERE event_id = `, first[0])), 1)
	})
}

func TestCancelWaitsForAnOpenRetry(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		events := s.fireNow(1, plain)
		s.ack(s.take(s.claim(1)), waybill.Failed)
		retry := s.begin()
		_, err := s.store.WithTx(waybill.FromSQL(retry)).Retry(s.ctx, store.Filter{})
		s.must(err)

		ended := make(chan error, 1)
		go func() {
			_, _, err := ops.Cancel(s.ctx, s.store, store.Filter{Events: events}, ops.Action{By: "ann"})
			ended <- err
		}()
		synctest.Wait()
		s.must(errors.Join(retry.Commit(), <-ended))
		s.equal("owed", s.count(`waybill_delivery`), 0)
	})
}

func TestAReplayWithAnOldSnapshotCreatesNothingTwice(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.fireNow(3, plain)
		reg := shopReceivers()
		waybill.On(reg, "new", func(context.Context, order) error { return nil })
		st, tx := open(s.T, s.url, reg), s.begin()
		for _, in := range []*mysql.Store{st, st.WithTx(waybill.FromSQL(tx))} {
			_, err := in.Replay(s.ctx, "new", store.EventFilter{})
			s.must(err)
		}
		_, err := st.WithTx(waybill.FromSQL(tx)).Prune(s.ctx, store.PruneRequest{Keep: time.Hour})
		wantError(s.T, err, "prune outside of your transaction")
		s.must(tx.Commit())
		s.equal("deliveries", s.count(`waybill_delivery WHERE receiver = 'new'`), 3)
	})
}

// The program has found the ids earlier. The lock of a missing one would cover all new ids.
func TestDeletingTasksLocksOnlyThoseThatWait(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.fireNow(1, plain)
		run := s.take(s.claim(1))
		tasks, err := port.Of(s.store).TaskRows(waybill.FromSQL(s.begin()))
		s.must(err)
		const missing = 1000
		from := taskrows.Selection{Receiver: "mail", State: taskrows.Pending}
		moved, err := tasks.Move(s.ctx, from, []int64{run[0].DeliveryID, missing}, taskrows.Deleted)
		s.must(err)
		s.equal("deleted", len(moved), 0)
		s.wantFreeProducers()
		s.ack(run, waybill.Succeeded)
	})
}
