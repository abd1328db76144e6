package mysql_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
)

func TestSortedKeysDoNotDeadlockAfterARowIsDeleted(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		createRows := func(keys ...string) {
			tx := s.begin()
			for _, key := range keys {
				s.fire(tx, order{Unique: key})
			}
			s.must(tx.Rollback())
		}
		createRows("a", "b")
		time.Sleep(11 * time.Minute)
		createRows("c")
		holder, all, single := s.begin(), s.begin(), s.begin()
		s.fire(holder, order{Unique: "a"})
		fired := make(chan error)
		go func() {
			_, err := s.store.WithTx(waybill.FromSQL(all)).FireAll(s.ctx, order{Unique: "a"}, order{Unique: "b"}, order{Unique: "c"})
			fired <- errors.Join(err, all.Rollback())
		}()
		synctest.Wait()
		s.must(s.store.Sample(s.ctx))
		s.equal("rows of keys, without that of b", s.count(`waybill_key`), 2)
		s.fire(single, order{Unique: "b"})
		s.must(holder.Rollback())
		synctest.Wait()
		s.fire(single, order{Unique: "c"})
		s.must(errors.Join(single.Rollback(), <-fired))
	})
}
