package mysql_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// listen returns how many notifications have come since its last call.
func (s *shop) listen() (notifications func() int64) {
	var count atomic.Int64
	ctx, stop := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- s.store.Listen(ctx, store.ListenRequest{Lane: waybill.DefaultLane, Notify: func() { count.Add(1) }})
	}()
	s.Cleanup(func() {
		stop()
		s.must(<-ended)
	})
	notifications = func() int64 {
		synctest.Wait()
		return count.Swap(0)
	}
	s.equal("notifications at the start", notifications(), int64(1))
	return notifications
}

func TestTheWatchFindsACommitAfterHigherIDs(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		notifications, slow := s.listen(), s.begin()
		s.fire(slow, order{})
		time.Sleep(time.Second)
		s.fireNow(1, plain)
		s.equal("notifications at the store's own commit", notifications(), int64(1))

		s.must(slow.Commit())
		time.Sleep(70 * time.Millisecond)
		s.equal("notifications after the slow commit", notifications(), int64(1))
	})
}

func TestABacklogThatWaitsStopsNotifying(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		notifications := s.listen()
		s.fireNow(150, plain)
		time.Sleep(11 * time.Second)
		notifications()
		time.Sleep(time.Second)
		s.equal("notifications without new rows", notifications(), int64(0))
		s.fireNow(1, plain)
		s.equal("notifications for a new row", notifications(), int64(1))
	})
}

func TestAQuietWatchSlowsDownUntilThereIsWork(t *testing.T) {
	t.Parallel()
	// notifiedAfter commits an event just after a look, and returns how long the watch needs to find it.
	notifiedAfter := func(s *shop, notifications func() int64, producer store.Store) time.Duration {
		tx := s.begin()
		_, err := producer.Fire(s.ctx, waybill.FromSQL(tx), order{})
		s.must(err)
		synctest.Wait()
		s.must(tx.Commit())
		committed := time.Now()
		for notifications() == 0 && time.Since(committed) < time.Second {
			time.Sleep(10 * time.Millisecond)
		}
		return time.Since(committed)
	}
	const (
		busy, quiet = 70 * time.Millisecond, 600 * time.Millisecond
		untilQuiet  = 143 * busy // the first look after 10 s
	)
	inShop(t, "another process fires", func(s *shop) {
		other := open(s.T, services.MySQLDSN(s.T, s.url), shopReceivers())
		s.watchStore(&wire{}, shopReceivers(), mysql.Options{})
		notifications := s.listen()
		time.Sleep(untilQuiet)
		notifications()
		s.equal("the wait of the first event", notifiedAfter(s, notifications, other), quiet)
		s.equal("the wait of the next one", notifiedAfter(s, notifications, other), busy)
	})
	inShop(t, "this process fires", func(s *shop) {
		notifications := s.listen()
		time.Sleep(untilQuiet + quiet)
		notifications()
		s.equal("the wait", notifiedAfter(s, notifications, s.store), busy)
	})
	inShop(t, "the interval is set", func(s *shop) {
		other := s.store
		s.watchStore(&wire{}, shopReceivers(), mysql.Options{NotifyInterval: 200 * time.Millisecond})
		notifications := s.listen()
		time.Sleep(11 * time.Second)
		notifications()
		s.equal("the wait", notifiedAfter(s, notifications, other), 200*time.Millisecond)
	})
}
