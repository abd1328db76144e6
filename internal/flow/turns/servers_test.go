package turns_test

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// onEachServer is for tests in which several transactions write at a time.
func onEachServer(t *testing.T, reg *waybill.Registry, test func(*testBundle)) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) { test(setup(t, db, reg)) }, shop)
}

// transaction has the default isolation level of its server.
type transaction struct {
	*testBundle
	*sql.Tx
}

// inTx returns the bundle inside a new transaction.
func (b *testBundle) inTx() transaction {
	inside := *b
	in, tx := b.db.Begin(b.store)
	b.Cleanup(func() { _ = tx.Rollback() })
	inside.store = in
	return transaction{&inside, tx}
}

func (tx transaction) commit() {
	tx.Helper()
	must(0, tx.Commit())(tx.T)
}

func (b *testBundle) awaitLockWait() {
	b.Helper()
	poll.Until(b.T, "a call waits for a lock", stores.Pick(b.db, map[string]func() bool{
		"postgres": func() (waits bool) {
			const text = `SELECT count(*) = 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
			return b.db.Pool.QueryRow(b.Context(), text).Scan(&waits) == nil && waits
		},
		"mysql": func() bool { return services.MySQLWaits(b.T, b.db.URL()) },
	}))
}

// fireBehind starts a FireAll, and returns when that waits for a lock.
func (b *testBundle) fireBehind(events ...any) (await func()) {
	fired := make(chan error, 1)
	go func() {
		_, err := b.store.FireAll(b.Context(), events...)
		fired <- err
	}()
	b.awaitLockWait()
	return func() { must(0, <-fired)(b.T) }
}

func TestFireWaitsForTheSameKey(t *testing.T) {
	onEachServer(t, ordered(), func(b *testBundle) {
		for n := 1; n <= 3; n += 2 { // the second time, the row of the lock exists
			first, second := fmt.Sprint("a", n), fmt.Sprint("a", n+1)
			tx := b.inTx()
			tx.fire(first)
			await := b.fireBehind(job{second})
			b.fire(fmt.Sprint("b", n))
			b.claims(fmt.Sprint("b", n))
			tx.commit()
			await()
			b.claims(first)
			b.succeed(first)
			b.claims(second)
			b.succeed(fmt.Sprint(second, " b", n))
		}
	})
}

func TestFireAllLocksKeysSortedAsText(t *testing.T) {
	onEachServer(t, ordered(), func(b *testBundle) {
		b.fire("z0") // in MySQL, the rows of these keys are not in their order
		b.fire("c0")
		large := waybill.Envelope{Event: job{"z1"}, Headers: map[string]string{"filler": strings.Repeat("x", 8<<20)}}
		for _, first := range []any{job{"z1"}, large} { // the large one needs its own statement
			tx := b.inTx()
			tx.fire("a2")
			await := b.fireBehind(first, job{"e1"}, job{"d1"}, job{"c1"}, job{"b1"}, job{"a1"})
			for _, later := range []string{"b2", "c2", "d2", "e2", "z2"} {
				tx.fire(later) // it would deadlock if FireAll had locked that key
			}
			tx.commit()
			await()
		}
	})
}

// Transactions with one or several keys run beside an import of all keys, and some roll back.
func TestAKeyHasTheOrderOfItsCommits(t *testing.T) {
	onEachServer(t, ordered(), func(b *testBundle) {
		keys := strings.Split("abcdefgh", "")
		var mu sync.Mutex
		want, got := map[string][]string{}, map[string][]string{}
		var producers sync.WaitGroup
		for producer := range 3 {
			producers.Go(func() {
				random := rand.New(rand.NewPCG(uint64(producer), 0))
				for round := range soak.Size(8, 200) {
					size := 1 + random.IntN(3)
					if producer == 0 && round%4 == 0 {
						size = 40
					}
					var names []string
					for i := range size {
						names = append(names, fmt.Sprint(keys[random.IntN(len(keys))], 1000*(10*round+producer)+i))
					}
					tx := b.inTx()
					tx.fire(strings.Join(names, " "))
					time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
					if random.IntN(4) == 0 {
						must(0, tx.Rollback())(b.T)
						continue
					}
					mu.Lock() // the transaction still locks its keys
					for _, name := range names {
						want[name[:1]] = append(want[name[:1]], name)
					}
					mu.Unlock()
					tx.commit()
				}
			})
		}
		var finished atomic.Bool
		go func() {
			producers.Wait()
			finished.Store(true)
		}()
		for last := false; !last; time.Sleep(time.Millisecond) {
			last = finished.Load()
			for names := b.claim(100); len(names) > 0; names = b.claim(100) {
				for _, name := range names {
					got[name[:1]] = append(got[name[:1]], name)
				}
				b.succeed(strings.Join(names, " "))
			}
		}
		for _, key := range keys {
			if !slices.Equal(got[key], want[key]) || len(want[key]) == 0 {
				b.Errorf("key %s has run %v, and its commits were %v", key, got[key], want[key])
			}
		}
	})
}

func TestLateCommitOfAnUnorderedKey(t *testing.T) {
	onEachServer(t, with(waybill.Flow{Key: byLetters}), func(b *testBundle) {
		tx := b.inTx()
		tx.fire("a1")
		b.fire("a2")
		b.claims("a2")
		tx.commit()
		b.claims("a1")
	})
}

func TestSerializableTransactionsOfOtherKeysDoNotConflict(t *testing.T) {
	onEachServer(t, ordered(), func(b *testBundle) {
		for n := range 2 {
			var both [2]*sql.Tx
			for i := range both {
				both[i] = must(b.db.SQL().BeginTx(b.Context(), &sql.TxOptions{Isolation: sql.LevelSerializable}))(b.T)
			}
			for i, key := range []string{"a", "b", "c", "d"} {
				must(b.store.Fire(b.Context(), waybill.FromSQL(both[i%2]), job{fmt.Sprint(key, n)}))(b.T)
			}
			must(0, errors.Join(both[0].Commit(), both[1].Commit()))(b.T)
		}
	})
}

func (b *testBundle) lockFirstRow() transaction {
	tx := b.inTx()
	must(tx.Exec("SELECT attempts FROM " + b.db.Prefix + "delivery WHERE id = 1 FOR UPDATE"))(b.T)
	return tx
}

func TestLockedRowDelaysOnlyItsKey(t *testing.T) {
	onEachServer(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2 b1")
		tx := b.lockFirstRow()
		b.claims("b1")
		b.db.Advance(5 * time.Second)
		b.claims("")
		tx.commit()
		b.db.Advance(5 * time.Second)
		b.claims("a1")
	})
}

func TestLockedRowLeavesTheLimitToOthers(t *testing.T) {
	onEachServer(t, with(waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}), func(b *testBundle) {
		b.fire("a1 a2")
		b.lockFirstRow()
		b.claims("a2")
	})
}

func TestOneClaimAtATime(t *testing.T) {
	onEachServer(t, with(waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}), func(b *testBundle) {
		b.claims("")
		b.fire("a1 a2")
		tx := b.inTx()
		tx.claims("a1")
		b.claims("")
		tx.commit()
		b.claims("")
	})
}

func TestCancelBeforeTheFirstClaimFreesTheKey(t *testing.T) {
	onEachServer(t, withReminder(), func(b *testBundle) {
		b.fire("a1 a2")
		tx := b.inTx()
		n, _, err := tx.store.Cancel(b.Context(), store.Filter{IDs: []int64{1}})
		if must(n, err)(b.T) != 1 {
			b.Fatal("a1 is not cancelled")
		}
		b.claims("")
		tx.commit()
		b.claims("a2")
	})
}

func TestEventOfARollbackReplacesNothing(t *testing.T) {
	onEachServer(t, latest(0), func(b *testBundle) {
		b.fire("a1")
		tx := b.inTx()
		tx.fire("a2")
		b.claims("a1")
		must(0, tx.Rollback())(b.T)
		b.succeed("a1")
		b.claims("")
	})
}

// A subscriber's rows are written without the lock of their key, so the event of the last commit can have a lower id.
func TestLateCommitStillRuns(t *testing.T) {
	f := waybill.Flow{Key: byLetters, Ordered: true, Latest: true}
	onEachServer(t, declare(waybill.Options{Subscribe: true, Flow: &f}), func(b *testBundle) {
		planner := subscription.New(b.store, waybill.DefaultLane, slog.New(slog.DiscardHandler), nil)
		planner.Once(b.Context())
		producer := b.withoutReceiver()
		tx := producer.inTx()
		tx.fire("a1")
		producer.fire("a2 a3")
		planner.Once(b.Context())
		b.claims("a3")
		b.succeed("a3")
		tx.commit()
		planner.Once(b.Context())
		b.claims("a1")
	})
}

func TestKeyGoesOnWithoutTheTurnRequestOfAnAck(t *testing.T) {
	onEachServer(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2")
		b.claims("a1")
		b.succeed("a1")
		b.db.Exec("DELETE FROM #flow_note")
		b.db.Advance(5 * time.Second)
		b.claims("a2")
	})
}
