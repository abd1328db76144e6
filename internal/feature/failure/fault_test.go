package failure_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestFailureIsRecordedWithoutTheGrantToFire(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.Postgres(t, stores.Options{Shared: true}))
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		role, address := services.PostgresRole(t, b.db.URL())
		b.db.Exec(strings.ReplaceAll(`GRANT USAGE ON SCHEMA waybill TO $; GRANT USAGE ON ALL SEQUENCES IN SCHEMA waybill TO $;
			GRANT ALL ON ALL TABLES IN SCHEMA waybill TO $; REVOKE INSERT ON #event FROM $`, "$", role))
		b.db.Connect(services.PoolConfig(t, address))
		b.fire(Parcel{"7"})
		b.serve(b.db.Open(b.reg))
		time.Sleep(50 * time.Second)
		b.wantShipments(waybill.Failed, 0)
		b.fire(Parcel{"8"}) // doesn't wait for a minute of its own
		time.Sleep(25 * time.Second)
		b.wantShipments(waybill.Failed, 2)
		b.wantProblem("permission denied")

		b.db.Exec(`GRANT INSERT ON #event TO ` + role)
		b.retry()
		time.Sleep(10 * time.Second)
		b.wantRefunds(2)
		b.wantProblem("")
	})
}

func TestEventWithoutAReceiverIsAProblem(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.declareShip()
		b.start()
		b.fire(Parcel{"7"})
		time.Sleep(time.Second)
		b.wantProblem("parcel.failed has no receiver")
		if n := db.Count("event WHERE name = 'parcel.failed'"); n != 1 {
			t.Errorf("%d failure events, want 1", n)
		}

		other := setup(t, db)
		other.declareRefund(nil, waybill.Options{Lane: "money", Subscribe: true})
		other.start()
		time.Sleep(time.Second)
		b.retry()
		time.Sleep(15 * time.Second)
		other.wantRefunds(1)
		b.wantProblem("")
	}, stores.Options{Shared: true})
}

func TestAReplayedFailureEventCountsLikeAnyOther(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.declareShip()
		b.start()
		b.fire(Parcel{"refunded"}, Parcel{"open"})
		time.Sleep(time.Second)
		b.wantProblem("2 deliveries")
		wantRetried := func(want int) {
			t.Helper()
			n, _, err := ops.Retry(t.Context(), b.store, store.Filter{Receiver: "parcel.ship"}, ops.Action{DryRun: true})
			if n != want || err != nil {
				t.Errorf("a retry selects %d deliveries, want %d: %v", n, want, err)
			}
			report, err := ops.Status(t.Context(), b.store, nil)
			b.must(err)
			if says := strings.Contains(fmt.Sprint(report.Problems), "leaves those out"); says != (want < 2) {
				t.Errorf("a retry selects %d of 2 deliveries, but the status says %+v", want, report.Problems)
			}
		}

		later := setup(t, db)
		later.declareShip()
		later.declareRefund(nil, waybill.Options{Lane: "money"})
		later.start()
		for _, dryRun := range []bool{true, false} {
			wantRetried(2)
			one := store.EventFilter{Name: "parcel.failed", Limit: 1}
			_, err := ops.Replay(t.Context(), later.store, "parcel.refund", one, ops.Action{DryRun: dryRun})
			b.must(err)
		}
		time.Sleep(15 * time.Second)
		refunded := later.wantRefunds(1)[0].DeliveryID
		wantRetried(1)
		b.wantProblem("1 delivery")
		b.wantProblemOf("failed", "1 delivery")
		for _, d := range b.wantShipments(waybill.Failed, 2) {
			if (d.LastError == errBroken.Error()) != (d.ID == refunded) {
				t.Errorf("delivery %d has been refunded, and delivery %d has the error %q", refunded, d.ID, d.LastError)
			}
		}
	}, stores.Options{Shared: true})
}

func TestSuccessesDoNotWaitForSlowEvents(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		b.open()
		b.fire(Parcel{"lost"})
		b.loseRuns()
		b.fire(Parcel{"good"}) // the relay claims it together with the lost one
		b.serve(b.store)
		// In SQLite, each step can wait for one hold of the write lock.
		wait := stores.Pick(b.db, map[string]time.Duration{
			"postgres": 2 * time.Second, "mysql": 2 * time.Second, "sqlite": 20 * time.Second,
		})
		time.Sleep(wait)
		b.wantShipments(waybill.Succeeded, 1)

		// 200 outcomes can wait in a worker.
		failures := stores.Pick(b.db, map[string]int{"postgres": 200, "mysql": 200, "sqlite": 20})
		b.fire(slices.Repeat([]any{Parcel{"7"}}, failures)...)
		time.Sleep(2 * time.Second)
		b.fire(Parcel{"good"})
		time.Sleep(wait)
		b.wantShipments(waybill.Succeeded, 2)
	})
}

// claimed returns the write of a run that has failed for good.
func (b *testBundle) claimed() *record.Write { return b.claimedAll(1)[0] }

func (b *testBundle) claimedAll(n int) (writes []*record.Write) {
	b.fire(slices.Repeat([]any{Parcel{"7"}}, n)...)
	rows, err := b.store.Claim(b.Context(), store.ClaimRequest{Relay: "r", Receivers: []string{"parcel.ship"}, Limit: n, Lease: time.Hour})
	b.must(err)
	var messages []waybill.Message
	for _, row := range rows {
		messages = append(messages, row.Message)
	}
	taken, err := b.store.Take(b.Context(), waybill.TakeRequest{Worker: "w", Messages: messages})
	b.must(err)
	for _, d := range taken {
		failed := store.Ack{Message: d.Claim(), Status: waybill.Failed}
		writes = append(writes, &record.Write{Receiver: b.reg.Receiver("parcel.ship"), Ack: failed})
	}
	return writes
}

// send tries a write at most that often, a minute apart.
func (b *testBundle) send(st store.Store, w *record.Write, tries int) {
	for ; tries > 0 && !w.Done; tries-- {
		record.Send(b.Context(), st, []*record.Write{w})
		time.Sleep(time.Minute)
	}
}

func (b *testBundle) wantEvents(n int) {
	b.Helper()
	if got := b.db.Count("event WHERE name = 'parcel.failed'"); got != n {
		b.Fatalf("%d failure events, want %d", got, n)
	}
}

func TestLockedKeyDelaysOnlyItsReceiver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.Postgres(t)) // in SQLite, such a transaction also locks the ack
		b.declareShip()
		byReceiver := waybill.KeyOf(func(f ParcelFailed) string { return f.Receiver })
		b.declareRefund(nil, waybill.Options{Flow: &waybill.Flow{Key: byReceiver, Ordered: true}})
		b.open()
		w := b.claimed()
		in, tx := b.db.Begin(b.store)
		_, err := in.FireAll(t.Context(), ParcelFailed{waybill.Failure{Receiver: "parcel.ship"}})
		b.must(err)
		b.send(b.store, w, 2)
		b.wantEvents(1)
		b.must(tx.Rollback())
		b.serve(b.store)
		time.Sleep(10 * time.Second)
		b.wantRefunds(1)
	})
}

// faulty is the store of a process with a bad connection.
type faulty struct {
	store.Store
	fails        func(step string) bool
	transactions atomic.Int64
}

func (f *faulty) Transaction(ctx context.Context, kind string, run func(context.Context, any, store.Store) error) error {
	f.transactions.Add(1)
	err := f.Store.Transaction(ctx, kind, func(ctx context.Context, tx any, in store.Store) error {
		if err := run(ctx, tx, &faultyTx{Store: in, fails: f.fails}); err != nil || !f.fails("commit") {
			return err
		}
		return io.ErrUnexpectedEOF
	})
	if err == nil && f.fails("answer") {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (f *faulty) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	if f.fails("ack") {
		return nil, io.ErrUnexpectedEOF
	}
	return f.Store.Ack(ctx, acks)
}

// faultyTx stays broken after an error.
type faultyTx struct {
	store.Store
	fails  func(step string) bool
	broken bool
}

func (f *faultyTx) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	if f.broken = f.fails("fire"); f.broken {
		return nil, io.ErrUnexpectedEOF
	}
	return f.Store.FireAll(ctx, events...)
}

func (f *faultyTx) Now(ctx context.Context) (time.Time, error) {
	if f.broken {
		return time.Time{}, io.ErrUnexpectedEOF
	}
	return f.Store.Now(ctx)
}

func (b *testBundle) failingAt(steps ...string) *faulty {
	return &faulty{Store: b.store, fails: func(step string) bool { return slices.Contains(steps, step) }}
}

func TestOutageDoesNotLoseTheEvent(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		w := b.claimed()
		b.send(b.failingAt("fire"), w, 2*record.Tries) // the database works between the broken connections
		b.send(b.failingAt("fire", "ack"), w, 30)
		b.wantShipments(waybill.Failed, 0)
		b.send(b.store, w, 1)
		b.wantEvents(1)
		b.wantProblem("")
	})
}

func TestFailureWaitsForItsEventForALimitedTime(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		w := b.claimed()
		w.Error = strings.Repeat("long ", 500)
		b.send(b.failingAt("fire"), w, 15)
		b.wantShipments(waybill.Failed, 0)
		b.send(b.failingAt("fire"), w, 2)
		b.wantShipments(waybill.Failed, 1)
		b.wantProblem("parcel.failed was not fired")
	})
}

func TestRepeatedAckFiresNothingEvenIfTheEventIsDeleted(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		w := b.claimed()
		b.send(b.failingAt("answer"), w, 1)
		b.wantEvents(1)
		b.db.Exec(`DELETE FROM #delivery`)
		b.db.Exec(`DELETE FROM #event WHERE name = 'parcel.failed'`)
		b.send(b.store, w, 1)
		if b.wantEvents(0); !w.Done || w.Lost {
			b.Errorf("got %+v, want a recorded write", w)
		}

		w = b.claimed()
		w.ClaimedBy = "an earlier worker"
		b.send(b.store, w, 1)
		if b.wantEvents(0); !w.Lost {
			b.Errorf("got %+v, want a lost write", w)
		}
	})
}

func TestOtherOutcomesNeedNoTransaction(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.open()
		st := b.failingAt()
		success, retry, withoutOption := b.claimed(), b.claimed(), b.claimed()
		success.Status, retry.Status, withoutOption.Receiver = waybill.Succeeded, waybill.Pending, &waybill.Receiver{}
		record.Send(b.Context(), st, []*record.Write{success, retry, withoutOption})
		if b.wantEvents(0); st.transactions.Load() > 0 || !success.Done || !retry.Done || !withoutOption.Done {
			b.Errorf("%d transactions for %+v, %+v and %+v", st.transactions.Load(), success, retry, withoutOption)
		}
	})
}

// Processes lose requests and answers, and are killed at any step of an outcome. An operator retries in between.
func TestEachFailureHasExactlyOneEvent(t *testing.T) {
	t.Parallel()
	for seed := range soak.Size[uint64](1, 100) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			onEachStore(t, func(b *testBundle) { checkRandomFaults(b, seed) })
		})
	}
}

func checkRandomFaults(b *testBundle, seed uint64) {
	options := shipping
	options.Lease = 5 * time.Second
	b.reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: 8 * time.Second})
	waybill.On(b.reg, "parcel.ship", func(context.Context, Parcel) error { return waybill.Permanent(errBroken) }, options)
	b.declareRefund(nil, waybill.Options{Lease: 5 * time.Second, Delay: time.Hour})
	b.open()
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 75))
	const processes, each = 5, 3
	for range processes {
		killed := false // then no further outcome arrives
		stop := b.serve(&faulty{Store: b.store, fails: func(string) bool {
			mu.Lock()
			defer mu.Unlock()
			killed = killed || random.IntN(20) == 0
			return killed || random.IntN(3) == 0
		}})
		b.retry()
		b.fire(slices.Repeat([]any{Parcel{"7"}}, each)...)
		time.Sleep(7 * time.Second)
		stop()
	}
	b.db.Advance(10 * time.Minute) // all leases end
	b.serve(b.store)
	for range 2 * processes * each { // rows with lost runs run alone, 10 s apart
		if b.db.Count("delivery WHERE receiver = 'parcel.ship'") > 0 {
			time.Sleep(10 * time.Second)
		}
	}
	b.wantShipments(waybill.Failed, processes*each)
	b.db.Advance(2 * time.Hour) // refunds run only now, because a kill could repeat a run
	time.Sleep(15 * time.Second)

	history, err := b.store.History(b.Context(), store.HistoryFilter{Receivers: []string{"parcel.ship"}, Limit: -1})
	b.must(err)
	var want, got []int64
	for _, attempt := range history {
		want = append(want, attempt.DeliveryID)
	}
	for _, failure := range b.wantRefunds(len(want)) {
		got = append(got, failure.DeliveryID)
	}
	slices.Sort(want)
	if slices.Sort(got); !slices.Equal(got, want) {
		b.Errorf("the deliveries %v have failed, and %v were refunded", want, got)
	}
}
