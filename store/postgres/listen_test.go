package postgres

import (
	"context"
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/store"
)

const patience = time.Minute // for a busy machine

// listening is a call of Listen.
type listening struct {
	*testing.T
	notified chan struct{}
	ended    chan error
}

func listen(t *testing.T, s *Store, lane string) *listening {
	t.Helper()
	l := &listening{t, make(chan struct{}, 1000), make(chan error, 1)}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		l.ended <- s.Listen(ctx, store.ListenRequest{Lane: lane, Notify: func() { l.notified <- struct{}{} }})
	})
	t.Cleanup(func() { cancel(); running.Wait() })
	l.wait("at the start")
	return l
}

func (l *listening) wait(when string) {
	l.Helper()
	select {
	case <-l.notified:
	case err := <-l.ended:
		l.Fatalf("%s: Listen returned %v", when, err)
	case <-time.After(patience):
		l.Fatalf("%s: no notification", when)
	}
}

func (l *listening) waitForError() error {
	l.Helper()
	select {
	case err := <-l.ended:
		if err == nil {
			l.Error("Listen returned no error")
		}
		return err
	case <-time.After(patience):
		l.Error("Listen did not return")
		return nil
	}
}

func TestListenToAnotherProcess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		l := listen(t, b.store, "mail")
		other := b.open(newPool(t, b.pool.Config().ConnString(), 1))
		for range 3 {
			if _, err := other.FireNow(t.Context(), orderPlaced{1}); err != nil {
				t.Fatal(err)
			}
			l.wait("after a commit")
			if n := len(b.claim(100, "mail")); n != 1 {
				t.Errorf("claimed %d rows after the notification, want 1", n)
			}
		}
	})
}

func TestListenReturnsWhenItsConnectionEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		l := listen(t, b.store, "mail")
		if n := count(t, b.pool, `SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
 WHERE datname = current_database() AND query LIKE 'LISTEN%'`); n != 1 {
			t.Fatalf("ended %d listeners, want 1", n)
		}
		_ = l.waitForError()
	})
}

// behindProxy returns a store that reaches its server through a proxy.
func behindProxy(t *testing.T, timeout time.Duration) (*Store, *fault.Proxy) {
	t.Helper()
	b := setup(t, 1)
	address, err := url.Parse(b.pool.Config().ConnString())
	if err != nil {
		t.Fatal(err)
	}
	proxy := fault.NewProxy(t, address.Host)
	address.Host = proxy.Addr()
	return b.open(newPool(t, address.String(), 4), Options{Timeout: timeout}), proxy
}

// A connection can break without a message to the client.
func TestListenNoticesABrokenConnection(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*fault.Proxy){
		"reset": (*fault.Proxy).Cut, "half-open to the server": (*fault.Proxy).HoldToServer,
		"half-open to the client": (*fault.Proxy).HoldToClient, "half-open both ways": (*fault.Proxy).Hold,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s, proxy := behindProxy(t, 2*time.Second)
			l := listen(t, s, "mail")
			lose(proxy)
			_ = l.waitForError()
			proxy.Restore()
		})
	}
}

// The store's timeout is longer than the test waits.
func TestSilentListenerDoesNotWaitForTheTimeout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, proxy := behindProxy(t, 10*patience)
		l := listen(t, s, "mail")
		proxy.Hold()
		defer proxy.Restore()
		_ = l.waitForError()
	})
}

// Other calls can use all of the pool when Listen begins. That proves nothing about
// notifications, and they arrive.
func TestListenBesideABusyPool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		pool := newPool(t, b.pool.Config().ConnString(), 1)
		conn, err := pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Release()
		l := listen(t, b.open(pool, Options{Timeout: 2 * time.Second}), "mail")
		b.fire(1)
		l.wait("without a proof")
	})
}

// Connections stay open and new ones are accepted, but the network carries nothing. Every
// method returns an error in time.
func TestCallsEndOnASilentServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const timeout = time.Second
		s, proxy := behindProxy(t, timeout)
		if err := s.Check(t.Context()); err != nil {
			t.Fatal(err)
		}
		l := listen(t, s, "mail")
		proxy.Hold()
		claim := waybill.Message{DeliveryID: 1, ClaimedBy: "x", ClaimedAt: time.Now()}
		values := map[string][]any{ // arguments that make the method ask the database
			"FireAll": {orderPlaced{1}}, "Lanes": {[]string{"mail"}}, "Poll": {[]string{"mail"}},
			"Listen":      {store.ListenRequest{Lane: "mail", Notify: func() {}}},
			"Transaction": {"", func(context.Context, any, store.Store) error { return nil }},
			"Claim":       {store.ClaimRequest{Relay: "r", Receivers: []string{"mail"}, Limit: 1, Lease: time.Minute}},
			"Release":     {store.ReleaseRequest{Claims: []waybill.Message{claim}}},
			"Take":        {waybill.TakeRequest{Worker: "w", Messages: []waybill.Message{claim}}},
			"Extend":      {claim, time.Minute}, "Lookup": {[]int64{1}}, "Ack": {[]store.Ack{{Message: claim}}},
			"Heartbeat": {store.Process{}}, "Pause": {store.PauseRequest{Lane: "mail"}}, "Resume": {"mail", ""},
			"Deliveries": {store.Filter{}}, "History": {store.HistoryFilter{}}, "Events": {store.EventFilter{}},
			"Retry": {store.Filter{}}, "Cancel": {store.Filter{}}, "Replay": {"mail", store.EventFilter{}},
			"Matching": {store.CountRequest{}}, "Errors": {time.Now(), time.Time{}}, "FindEvents": {store.Search{Path: []string{"ID"}, Value: "1"}},
			"AddTally": {[]store.Tally{{Receiver: "mail", Failed: 1}}}, "Tallies": {time.Now()}, "Prune": {store.PruneRequest{Keep: time.Hour}},
			"TallyHour": {time.Now()}, "NewestEvents": {10}, "NewestReceivers": {10},
			"Check": nil, "Now": nil, "Processes": nil, "Pauses": nil, "Counts": nil, "Sample": nil, "Database": nil,
			"AwaitReplays": {store.Filter{}}, "InterruptRuns": {store.Filter{}}, "CancelRetries": {store.Filter{}},
			"Interrupted": {[]int64{1}}, "EndedSessions": {[]int64{1}}, "FindByOwnIDs": {port.OwnIDs{DedupeKey: "a"}, time.Time{}},
		}
		var calls sync.WaitGroup
		// These send nothing, can't fail, or only run in a transaction. The caller limits Fire and HoldSession.
		exempt := strings.Fields("Conceal EnterTx Join LeaveTx TablesIn TaskRows LockKeys Retake Fire HoldSession")
		for method := range reflect.TypeFor[store.Store]().Methods() {
			name := method.Name
			args, ok := values[name]
			if !ok {
				if slices.Contains(slices.Collect(method.Type.Outs()), reflect.TypeFor[error]()) && !slices.Contains(exempt, name) {
					t.Errorf("%s is not tested", name)
				}
				continue
			}
			calls.Go(func() {
				in := []reflect.Value{reflect.ValueOf(t.Context())}
				for _, arg := range args {
					in = append(in, reflect.ValueOf(arg))
				}
				began := time.Now()
				out := reflect.ValueOf(s).MethodByName(name).Call(in)
				if out[len(out)-1].IsNil() {
					t.Errorf("%s returned no error", name)
				}
				if took := time.Since(began); took > 20*timeout {
					t.Errorf("%s took %s with a timeout of %s", name, took, timeout)
				}
			})
		}
		calls.Wait()
		_ = l.waitForError()
		proxy.Restore()
		poolWorks(t, s.operations.pool)
	})
}

// poolWorks waits until the pool has replaced its broken connections.
func poolWorks(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for pool.Ping(ctx) != nil {
		if ctx.Err() != nil {
			t.Fatal("the pool does not work again")
		}
	}
}

// The server stops to answer inside a transaction.
func TestTransactionsEndOnASilentServer(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	for _, txType := range []string{pgxTx, sqlTx} {
		bubble.Run(t, txType, func(t *testing.T) {
			s, proxy := behindProxy(t, timeout)
			began := time.Now()
			err := s.Transaction(t.Context(), txType, func(context.Context, any, store.Store) error {
				proxy.Hold()
				return nil
			})
			if err == nil {
				t.Error("committed without a network")
			}
			if took := time.Since(began); took > 20*timeout {
				t.Errorf("it took %s with a timeout of %s", took, timeout)
			}
			proxy.Restore()
		})
	}
}

// witness is a connection that receives the notifications of all lanes.
type witness struct{ conn *pgx.Conn }

func newWitness(t *testing.T, pool *pgxpool.Pool) witness {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), pool.Config().ConnString())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	run(t, conn, "LISTEN waybill_due")
	return witness{conn}
}

// expect compares the lanes that were notified since the last call. A notification of its
// own is behind all that were sent before.
func (w witness) expect(t *testing.T, when string, want ...string) {
	t.Helper()
	run(t, w.conn, "NOTIFY waybill_due, 'end'")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var lanes []string
	for {
		notification, err := w.conn.WaitForNotification(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if notification.Payload == "end" {
			break
		}
		lanes = append(lanes, notification.Payload)
	}
	if slices.Sort(lanes); !slices.Equal(lanes, want) {
		t.Errorf("%s: notified lanes %q, want %q", when, lanes, want)
	}
}

func TestFireNotifiesWithItsCommit(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		w := newWitness(t, b.pool)
		for _, c := range []struct {
			name string
			end  func(callersTx) error
			want []string
		}{
			{"a rollback", func(tx callersTx) error { return tx.rollback() }, nil},
			{"a commit", func(tx callersTx) error { return tx.commit() }, []string{"default lone", "mail lone"}},
		} {
			tx := begin()
			for range 2 {
				if _, err := b.store.Fire(t.Context(), tx.Tx, orderPlaced{1}); err != nil {
					t.Fatal(err)
				}
			}
			w.expect(t, "before "+c.name)
			if err := c.end(tx); err != nil {
				t.Fatal(err)
			}
			w.expect(t, "after "+c.name, c.want...)
		}
	})
}

func TestWhatNotifies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		w := newWitness(t, b.pool)
		ctx := t.Context()
		fire := func(s *Store, events ...any) {
			t.Helper()
			if _, err := s.FireAll(ctx, events...); err != nil {
				t.Fatal(err)
			}
		}
		fire(b.store, waybill.Event{Name: "unknown", Payload: []byte("1")})
		w.expect(t, "an event without receivers")
		fire(b.open(b.pool, Options{PollOnly: true}), orderPlaced{1})
		w.expect(t, "a store that sends none")
		reg := waybill.NewRegistry("shop")
		waybill.Declare[orderPlaced](reg, "order.placed")
		waybill.On(reg, "later", func(context.Context, orderPlaced) error { return nil }, waybill.Options{Delay: time.Hour})
		later, err := newStore(b.pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		fire(later, orderPlaced{1})
		w.expect(t, "an event for later")
		if _, err := b.store.Retry(ctx, store.Filter{Receiver: "mail"}); err != nil {
			t.Fatal(err)
		}
		w.expect(t, "a retry for one receiver", "mail")
		_, err = b.store.Resume(ctx, "mail", "")
		if _, retryErr := b.store.Retry(ctx, store.Filter{}); errors.Join(err, retryErr) != nil {
			t.Fatal(err, retryErr)
		}
		w.expect(t, "a resume and a retry for all", "", "mail")
	})
}

// A process sends 10 notifications at once for each lane, and then 20 per second.
func TestNotificationsAreLimited(t *testing.T) {
	t.Parallel()
	n, now := newNotices(0), time.Now()
	allowed := func(lane string, at time.Duration) (sent int) {
		for range 100 {
			if n.allow(lane, now.Add(at)) {
				sent++
			}
		}
		return sent
	}
	for _, c := range []struct {
		lane string
		at   time.Duration
		want int
	}{{"mail", 0, 10}, {"bulk", 0, 10}, {"mail", 49 * time.Millisecond, 0}, {"mail", 50 * time.Millisecond, 1}, {"mail", 250 * time.Millisecond, 4}, {"mail", time.Hour, 10}} {
		if sent := allowed(c.lane, c.at); sent != c.want {
			t.Errorf("lane %s sent %d notifications after %s, want %d", c.lane, sent, c.at, c.want)
		}
	}
}

func TestOneTransactionAtATimeNotifiesBeyondTheLimit(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		w := newWitness(t, b.pool)
		n := b.store.operations.notices
		fire := func(sinceLast time.Duration) callersTx {
			t.Helper()
			for _, lane := range []string{"default", "mail"} {
				n.full[lane] = time.Now().Add(time.Hour) // the limit is used up
				n.last[lane] = time.Now().Add(-sinceLast)
			}
			tx := begin()
			if _, err := b.store.Fire(t.Context(), tx.Tx, orderPlaced{1}); err != nil {
				t.Fatal(err)
			}
			return tx
		}
		commit := func(tx callersTx, when string, want ...string) {
			t.Helper()
			if err := tx.commit(); err != nil {
				t.Fatal(err)
			}
			w.expect(t, when, want...)
		}
		const pause, noPause = 5 * time.Millisecond, -time.Hour
		commit(fire(pause), "the first event, for which the store reads the subscriptions", "default", "mail")
		commit(fire(noPause), "at a high rate")
		first := fire(pause)
		commit(fire(pause), "beside an open transaction that notifies")
		commit(first, "after a pause", "default", "mail")
		if n.rest.IsZero() {
			t.Error("the process does not rest after an overlap")
		}
		n.rest = time.Now().Add(time.Hour)
		commit(fire(pause), "soon after an overlap")
		n.rest = time.Time{}
		commit(fire(pause), "after the rest", "default", "mail")
		n.pause = newNotices(time.Second).pause
		commit(fire(pause), "with a NotifyInterval")
	})
}

func TestNotify(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		w := newWitness(t, b.pool)
		for _, c := range []struct {
			name    string
			options Options
			want    int
		}{{"none", Options{PollOnly: true}, 0}, {"one an hour", Options{NotifyInterval: time.Hour}, 1}, {"all", Options{NotifyInterval: -1}, 30}} {
			s, err := newStore(b.pool, orders(), c.options)
			for i := 0; i < 30 && err == nil; i++ {
				err = s.Notify(t.Context(), "mail")
			}
			if err != nil {
				t.Fatal(err)
			}
			w.expect(t, c.name, slices.Repeat([]string{"mail"}, c.want)...)
		}
	})
}
