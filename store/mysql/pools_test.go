package mysql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// The runs take most of their timeout, so one that had to wait for its connection would lose its only attempt.
func TestOneLimitCoversAllConnections(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ option, limit, runs int }{{0, 8 + 12, 12}, {8, 8, 3}, {6, 6, 1}, {17, 17, 10}} {
		inShop(t, fmt.Sprint(c.option), func(s *shop) {
			var mu sync.Mutex
			var running, most int
			var done atomic.Int64
			count := func(by int) {
				mu.Lock()
				defer mu.Unlock()
				running += by
				most = max(most, running)
			}
			reg := waybill.NewRegistry("shop")
			waybill.Declare[order](reg, "order")
			waybill.OnTx(reg, "book", func(ctx context.Context, tx *sql.Tx, _ order) error {
				count(+1)
				defer count(-1)
				time.Sleep(900 * time.Millisecond)
				done.Add(1)
				return ctx.Err()
			}, waybill.Options{Timeout: time.Second, MaxAttempts: 1})
			w := &wire{}
			s.watchStore(w, reg, mysql.Options{MaxConns: c.option})

			const producers = 12
			var all sync.WaitGroup
			for i := range producers {
				tx := s.begin()
				all.Go(func() {
					_, err := s.store.FireNow(s.ctx, deduped(fmt.Sprint("now", i)))
					_, inTx := s.tryFire(tx, deduped(fmt.Sprint(i)))
					_, _, cancel := s.store.WithTx(waybill.FromSQL(tx)).Cancel(s.ctx, store.Filter{Target: "nobody"})
					if err := errors.Join(err, inTx, cancel, tx.Commit()); err != nil {
						s.Error(err)
					}
				})
			}
			ctx, stop := context.WithCancel(s.ctx)
			all.Go(func() {
				if err := bridge.Run(ctx, s.store, local.New(), bridge.Options{Slots: 12, Logger: slog.New(slog.DiscardHandler)}); err != nil {
					s.Error(err)
				}
			})
			for began := time.Now(); done.Load() < 2*producers && time.Since(began) < time.Minute; {
				time.Sleep(time.Second)
			}
			stop()
			all.Wait()
			s.equal("successes, attempts and concurrent runs",
				[]int{s.count(`waybill_history WHERE outcome = 'succeeded'`), s.count(`waybill_history`), most},
				[]int{2 * producers, 2 * producers, c.runs})
			s.equal(fmt.Sprint("the peak of ", w.get().peak, " is within the limit"), w.get().peak <= c.limit, true)
		})
	}
}

func TestAnIdleStoreDoesNotFillItsPool(t *testing.T) {
	t.Parallel()
	inShop(t, "ten calls", func(s *shop) {
		w := &wire{}
		s.watchStore(w, waybill.NewRegistry("shop"), mysql.Options{})
		var calls sync.WaitGroup
		for range 10 {
			calls.Go(func() {
				if _, err := s.store.Processes(s.ctx); err != nil {
					s.Error(err)
				}
			})
		}
		calls.Wait()
		if peak := w.get().peak; peak > 3 {
			s.Errorf("%d connections were open, want at most 2 and the reserve", peak)
		}
	})
}

func TestSlowTransactionsDontStopAnotherLane(t *testing.T) {
	t.Parallel()
	for limit, wantReports := range map[int]int64{0: 5, 8: 2} {
		inShop(t, fmt.Sprint(limit), func(s *shop) {
			type report struct{}
			var reports, payments atomic.Int64
			ctx, stop := context.WithCancel(s.ctx)
			reg := waybill.NewRegistry("shop")
			waybill.Declare[order](reg, "order")
			waybill.Declare[report](reg, "report")
			waybill.OnTx(reg, "pay", func(context.Context, *sql.Tx, order) error { payments.Add(1); return nil })
			waybill.OnTx(reg, "report", func(context.Context, *sql.Tx, report) error {
				reports.Add(1)
				<-ctx.Done()
				return nil
			}, waybill.Options{Lane: "reports"})
			s.watchStore(&wire{}, reg, mysql.Options{MaxConns: limit})
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() {
				_ = bridge.Run(ctx, s.store, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
			})
			s.fireNow(5, func(int) any { return report{} })
			time.Sleep(time.Second)
			s.fireNow(20, func(int) any { return order{} })
			time.Sleep(20 * time.Second)
			s.equal("reports and payments", []int64{reports.Load(), payments.Load()}, []int64{wantReports, 20})
			measured, err := ops.Measure(s.ctx, s.store, nil, "reports")
			s.must(err)
			s.equal("the planner names the limit", measured.AtLimit && strings.Contains(measured.Limits, "MaxConns"), limit > 0)
		})
	}
}

func TestLanesTakeTurnsOnTheOnlyConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reports     int
		takes, wait time.Duration
	}{"slow runs": {9, 2 * time.Second, 5 * time.Second}, "an abandoned run": {1, time.Hour, 70 * time.Second}} {
		inShop(t, name, func(s *shop) {
			type report struct{}
			ctx, stop := context.WithTimeout(s.ctx, c.wait)
			defer stop()
			reg := waybill.NewRegistry("shop")
			waybill.Declare[order](reg, "order")
			waybill.Declare[report](reg, "report")
			var paid atomic.Bool
			waybill.OnTx(reg, "pay", func(context.Context, *sql.Tx, order) error { paid.Store(ctx.Err() == nil); return nil })
			options := waybill.Options{Lane: "reports", Lease: time.Hour}
			if c.reports == 1 {
				options.Lease, options.Timeout, options.MaxAttempts = time.Minute, time.Second, 1
			}
			waybill.OnTx(reg, "report", func(context.Context, *sql.Tx, report) error {
				clock.Sleep(ctx, c.takes)
				return nil
			}, options)
			s.watchStore(&wire{}, reg, mysql.Options{MaxConns: 6})
			s.fireNow(c.reports, func(int) any { return report{} })
			time.AfterFunc(time.Second, func() { _, _ = s.store.FireNow(s.ctx, order{}) })
			s.must(bridge.Run(ctx, s.store, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}))
			s.equal("the payment has run", paid.Load(), true)
		})
	}
}

// With the default timeout, a run has only its lease, which began before the wait for a connection.
func TestTheWaitForAConnectionLeavesARunItsLease(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[order](reg, "order")
		waybill.OnTx(reg, "book", func(ctx context.Context, _ *sql.Tx, o order) error {
			time.Sleep(o.Later)
			return ctx.Err()
		}, waybill.Options{Lease: 20 * time.Second, MaxAttempts: 1})
		s.watchStore(&wire{}, reg, mysql.Options{MaxConns: 6})
		s.fireNow(1, func(int) any { return order{Later: 1800 * time.Millisecond} })
		time.AfterFunc(100*time.Millisecond, func() { _, _ = s.store.FireNow(s.ctx, order{Later: 17500 * time.Millisecond}) })
		ctx, stop := context.WithTimeout(s.ctx, 25*time.Second)
		defer stop()
		s.must(bridge.Run(ctx, s.store, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}))
		s.equal("successes", s.count(`waybill_history WHERE outcome = 'succeeded'`), 2)
	})
}

func TestCallsThatWaitForAKeyLeaveConnectionsForOthers(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		holder := s.begin()
		s.fire(holder, deduped("busy"))
		var waiting sync.WaitGroup
		var duplicates atomic.Int64
		for range 8 {
			waiting.Go(func() {
				if _, err := s.store.FireNow(s.ctx, deduped("busy")); errors.Is(err, waybill.ErrDuplicate) {
					duplicates.Add(1)
				}
			})
		}
		time.Sleep(time.Second)
		began := time.Now()
		s.fireNow(1, func(int) any { return deduped("other") })
		s.equal("the wait of another key", time.Since(began), time.Duration(0))
		s.must(holder.Commit())
		waiting.Wait()
		s.equal("duplicates", duplicates.Load(), int64(8))
	})
}

func TestKeysWorkOnAFullServerAfterAnAccident(t *testing.T) {
	t.Parallel()
	inShop(t, "a caller gives up", func(s *shop) {
		w := &wire{}
		s.watchStore(w, shopReceivers(), mysql.Options{})
		time.Sleep(time.Minute) // only the reserve is left
		w.set(func() { w.isFull = true })
		ctx, giveUp := context.WithCancel(s.ctx)
		w.set(func() { w.onWrite = func() { giveUp(); time.Sleep(time.Millisecond) } })
		_, err := s.store.Fire(ctx, waybill.FromSQL(s.begin()), deduped("a"))
		s.equal("cancelled", errors.Is(err, context.Canceled), true)
		s.fire(s.begin(), deduped("b"))
	})
	inShop(t, "the reserve is ended", func(s *shop) {
		w := &wire{}
		s.watchStore(w, shopReceivers(), mysql.Options{})
		_, reserve := s.store.OwnConnections(s.T)
		services.MySQLExec(s.T, s.url, fmt.Sprint(`KILL `, reserve))
		w.set(func() { w.isFull = true })
		s.fire(s.begin(), deduped("a"))
	})
}

func TestTooFewConnectionsAreRefused(t *testing.T) {
	t.Parallel()
	_, err := mysql.New("shop@tcp(db)/shop", shopReceivers(), mysql.Options{MaxConns: 5})
	wantError(t, err, "allow at least 6")
}

func TestKeysWorkWhenTheServerIsFull(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := &wire{}
		s.watchStore(w, shopReceivers(), mysql.Options{})
		time.Sleep(time.Hour) // the other connections are closed, and the last one is old
		w.set(func() { w.isFull = true })
		var all sync.WaitGroup
		for i := range 5 {
			tx := s.begin()
			all.Go(func() {
				task := order{Unique: fmt.Sprint(i)}
				id, err := s.tryFire(tx, waybill.Envelope{Event: task, DedupeKey: task.Unique})
				_, cancel := s.cancel(tx, store.Filter{Events: []int64{id}})
				_, again := s.tryFire(tx, task)
				if err := errors.Join(err, cancel, again, tx.Commit()); err != nil {
					s.Error(err)
				}
			})
		}
		all.Wait()
		s.equal("owed", s.count(`waybill_delivery`), 5)

		w.set(func() { w.isFull = false })
		before := w.get().accepted
		s.fire(s.begin(), deduped("later"))
		s.equal("connections that replace the old one", w.get().accepted-before, 1)
	})
}

func TestASilentConnectionDelaysFireForASecond(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]any{"subscriptions": order{}, "key": deduped("a")} {
		inShop(t, name, func(s *shop) {
			w := &wire{}
			s.watchStore(w, shopReceivers(), mysql.Options{})
			s.fire(s.begin(), deduped("first"))
			if name == "subscriptions" {
				time.Sleep(time.Second) // they have to be read again
			}
			w.silence()
			began := time.Now()
			s.fire(s.begin(), event)
			s.equal("the wait", time.Since(began), time.Second)
		})
	}
}

// If a try runs out of time just as the driver begins to write, the driver reports a bad connection instead.
func TestALookupThatRunsOutOfTimeIsRepeatedWhateverItsError(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		tries := 0
		s.must(s.store.LookUp(s.ctx, func(ctx context.Context) error {
			if tries++; tries > 1 {
				return nil
			}
			<-ctx.Done()
			return driver.ErrBadConn
		}))
		s.equal("tries", tries, 2)

		err := s.store.LookUp(s.ctx, func(context.Context) error { tries++; return driver.ErrBadConn })
		s.equal("an error that comes in time is returned", errors.Is(err, driver.ErrBadConn), true)
		s.equal("tries", tries, 3)
	})
}

func TestAReceiversTimeoutReplacesOnlyItsConnection(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := &wire{}
		s.watchStore(w, shopReceivers(), mysql.Options{})
		_, err := s.begin().Exec(`UPDATE stock SET n = 1`)
		s.must(err)
		before := w.get().accepted
		const timeouts = 3
		for range timeouts {
			err := s.store.Transaction(s.ctx, "*sql.Tx", func(ctx context.Context, tx any, _ store.Store) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, err := tx.(*sql.Tx).ExecContext(ctx, `UPDATE stock SET n = 2`)
				return err
			})
			s.equal("a timeout", errors.Is(err, context.DeadlineExceeded), true)
			s.claim(1)
		}
		s.equal("new connections", w.get().accepted-before, timeouts)
	})
}

func TestAReceiverCanWaitForAKey(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		holder := s.begin()
		s.fire(holder, deduped("a"))
		time.AfterFunc(13*time.Second, func() { _ = holder.Rollback() })
		s.must(s.store.Transaction(s.ctx, "*sql.Tx", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.FireAll(ctx, deduped("a"))
			return err
		}))
		s.equal("events", s.count(`waybill_event`), 1)
	})
}
