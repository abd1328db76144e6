package mysql_test

import (
	"database/sql"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (s *shop) startBatch(tx *sql.Tx, members ...int64) int64 {
	s.Helper()
	if tx == nil {
		tx = s.begin()
		defer func() { s.must(tx.Commit()) }()
	}
	id, err := batch.Start(s.ctx, s.store, waybill.FromSQL(tx), waybill.Event{Name: "done"}, members)
	s.must(err)
	return id
}

func (s *shop) add(tx *sql.Tx, id int64, members ...int64) error {
	return batch.Add(s.ctx, s.store, waybill.FromSQL(tx), id, members...)
}

func (s *shop) endBatches(wantEnded int) {
	s.Helper()
	s.must(batches.NewEnder(s.store, slog.New(slog.DiscardHandler)).Look(s.ctx))
	s.equal("batches that have ended", s.count(`waybill_batch WHERE ended_at IS NOT NULL`), wantEnded)
}

func (s *shop) deliverAll() { s.ack(s.take(s.claim(5000)), waybill.Succeeded) }

func TestTransactionsThatAddMembersKeepOnlyTheirBatchOpen(t *testing.T) {
	t.Parallel()
	for _, level := range []string{"READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE"} {
		inShop(t, level, func(s *shop) {
			one, other := s.beginAt(level), s.beginAt(level)
			id := s.startBatch(nil) // after their snapshots
			first := s.fire(one, order{})
			s.must(s.add(one, id, first))
			s.must(s.add(other, id, s.fire(other, order{})))
			s.must(s.add(one, id, first))
			s.must(s.add(one, s.startBatch(one), first))
			wantEnded(s, s.add(other, id+1000, first))

			s.wantFreeProducers()
			s.startBatch(nil)
			s.endBatches(1)
			s.must(errors.Join(one.Commit(), other.Commit()))
			s.endBatches(1)
			s.deliverAll()
			s.endBatches(3)
			s.equal("the batch counts each member once", s.count(`waybill_batch WHERE members = 2 AND succeeded = 2`), 1)
		})
	}
}

func (s *shop) beginAt(level string) *sql.Tx {
	levels := map[string]sql.IsolationLevel{
		"READ-COMMITTED": sql.LevelReadCommitted, "REPEATABLE-READ": sql.LevelRepeatableRead, "SERIALIZABLE": sql.LevelSerializable,
	}
	tx, err := s.pool.BeginTx(s.ctx, &sql.TxOptions{Isolation: levels[level]})
	s.must(err)
	s.Cleanup(func() { _ = tx.Rollback() })
	s.must(tx.QueryRow(`SELECT count(*) FROM stock`).Scan(new(int)))
	return tx
}

func wantEnded(s *shop, err error) {
	s.Helper()
	if !errors.Is(err, batch.ErrEnded) {
		s.Fatalf("got %v, want ErrEnded", err)
	}
}

func TestAnOldSnapshotSeesTheEndOrTheCancelOfABatch(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		ended, cancelled := s.startBatch(nil), s.startBatch(nil, s.fireNow(1, plain)...)
		tx := s.begin()
		s.endBatches(1)
		_, err := ops.CancelBatch(s.ctx, s.store, cancelled, ops.Action{By: "ann"})
		s.must(err)
		wantEnded(s, s.add(tx, ended, 1))
		wantEnded(s, s.add(tx, cancelled, 1))
		s.endBatches(2) // the transaction locks neither
		s.must(tx.Commit())
	})
}

func TestACancelOfABatchWaitsForItsNewMembers(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		id, tx := s.startBatch(nil), s.begin()
		s.must(s.add(tx, id, s.fire(tx, order{})))
		done := make(chan error)
		go func() {
			_, err := ops.CancelBatch(s.ctx, s.store, id, ops.Action{By: "ann"})
			done <- err
		}()
		poll.Until(s.T, "the cancel waits", func() bool { return services.MySQLWaits(s.T, s.url) })
		s.must(tx.Commit())
		s.must(<-done)
		s.equal("owed deliveries", s.count(`waybill_delivery`), 0)
	})
}

// The open transaction has rows before, between and after those of the batches that end.
func TestTheEndOfABatchWaitsForNoProducer(t *testing.T) {
	t.Parallel()
	for name, n := range map[string]int{"small tables": 1, "most rows of the tables": 1100} {
		inShop(t, name, func(s *shop) {
			producer := s.begin()
			for part := range 3 {
				s.startBatch(producer, s.fire(producer, order{}))
				if part < 2 {
					s.startBatch(nil, s.fireNow(n, plain)...)
				}
			}
			s.deliverAll()
			services.MySQLExec(s.T, s.url, `ANALYZE TABLE waybill_batch, waybill_batch_member`)
			s.endBatches(2)
			time.Sleep(time.Hour)
			_, err := s.store.Prune(s.ctx, store.PruneRequest{Keep: time.Minute, Limit: 3 * n})
			s.must(err)
			s.equal("batches and members", []int{s.count(`waybill_batch`), s.count(`waybill_batch_member`)}, []int{0, 0})
			s.must(producer.Commit())
		})
	}
}

func TestACancelOfABatchSurvivesADeadlock(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		id, first, second := s.startBatch(nil), s.begin(), s.begin()
		s.must(s.add(first, id, s.fire(first, deduped("a"))))
		member := s.fire(second, deduped("b"))
		cancelled, added := make(chan error), make(chan error)
		go func() {
			_, err := ops.CancelBatch(s.ctx, s.store, id, ops.Action{By: "ann"})
			cancelled <- err
		}()
		synctest.Wait()
		go func() { added <- errors.Join(s.add(second, id, member), second.Rollback()) }()
		synctest.Wait()
		s.fire(first, deduped("b")) // it waits for the second, which waits for the cancel, which waits for the first
		s.must(errors.Join(first.Commit(), <-added, <-cancelled))
	})
}
