package relay

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

func TestNewChecksTheConfiguration(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry("shop")
	reg.AddLane("mail", waybill.LaneOptions{QueueLease: 20 * time.Second})
	broken := waybill.NewRegistry("shop")
	broken.AddLane("MAIL", waybill.LaneOptions{})
	st, queue := memstore.New(t, reg), &testQueue{}
	for want, config := range map[string]Config{
		"Config.Store and Config.Backend are required":           {Store: st},
		`lane "maill" is not declared: use one of default, mail`: {Store: st, Backend: queue, Lane: "maill"},
		"is negative": {Store: st, Backend: queue, BatchSize: -1},
		"the longest wait 6s is more than a quarter of the queue lease": {Store: st, Backend: queue, Lane: "mail", MaxWait: 6 * time.Second},
		`lane "MAIL"`: {Store: memstore.New(t, broken), Backend: queue},
	} {
		if _, err := New(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New returned %v, want an error with %q", err, want)
		}
	}
	first, err := New(Config{Store: st, Backend: queue, ID: "pod-7"})
	second, err2 := New(Config{Store: st, Backend: queue, ID: "pod-7"})
	if err != nil || err2 != nil || first.ID() == second.ID() {
		t.Errorf("two relays have the id %s (%v, %v)", first.ID(), err, err2)
	}
}

func TestOnce(t *testing.T) {
	test(t, func(b *testBundle) {
		ids := b.fire("a", 450)
		r := b.new(Config{})
		b.once(r, 150, 150)
		b.once(r, 0, 300) // without a window
		b.once(r, 0, 0)
		b.wantIDs("enqueued", b.queue.ids(), ids)
		b.sleep(time.Minute)
		b.once(r, 0, 450) // all leases have expired
		b.queue.answers(notSent)
		b.fire("a", 1)
		if n, err := r.Once(b.Context(), 0); n != 0 || !errors.Is(err, errDown) {
			b.Errorf("Once returned %d and %v, want the queue's error", n, err)
		}
		b.before("Lane", func(context.Context, any) error { return errDown })
		if n, err := r.Once(b.Context(), 0); n != 0 || !errors.Is(err, errDown) {
			b.Errorf("Once returned %d and %v, want the database's error", n, err)
		}
	})
}

func TestPassesEndRun(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 250)
		polls := 0
		r := b.new(Config{Passes: 2, Hooks: Hooks{Polled: func(string, int, time.Duration, error) { polls++ }}})
		if err := r.Run(b.Context()); err != nil || polls != 2 {
			b.Errorf("Run returned %v after %d polls, want 2", err, polls)
		}
	})
}

// The relay finishes what it began, and releases the rows that are not in the queue.
func TestStop(t *testing.T) {
	for name, c := range map[string]struct {
		arrange  func(b *testBundle, stop func())
		enqueued int
		logs     string // that must not occur
	}{
		"before the first poll": {func(_ *testBundle, stop func()) { stop() }, 0, "level=ERROR"},
		"during the claim": {func(b *testBundle, stop func()) {
			b.before("Claim", func(ctx context.Context, _ any) error { stop(); return ctx.Err() })
		}, 0, "level=ERROR"},
		"between claim and enqueue": {func(b *testBundle, stop func()) {
			b.afterwards("Claim", func() error { stop(); return nil })
		}, 0, "level=ERROR"},
		"during the enqueue": {func(b *testBundle, stop func()) {
			b.queue.answers(func(ctx context.Context, messages []waybill.Message) error {
				stop()
				if deadline, ok := ctx.Deadline(); ctx.Err() != nil || !ok || time.Until(deadline) > enqueueTimeout {
					b.Errorf("the context of the enqueue has error %v and deadline %s", ctx.Err(), deadline)
				}
				return nil
			})
		}, 100, "level=ERROR"},
		"while the database hangs": {func(b *testBundle, stop func()) {
			b.before("Lane", func(ctx context.Context, _ any) error {
				stop()
				<-ctx.Done()
				return errors.New("interrupted")
			})
		}, 0, "level=ERROR"},
		"while it waits": {func(b *testBundle, stop func()) {
			time.AfterFunc(1500*time.Millisecond, stop)
		}, 200, "level=ERROR"},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 300)
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				r := b.new(Config{NoWindow: name != "while it waits"})
				c.arrange(b, cancel)
				began := time.Now()
				if err := r.Run(ctx); err != nil {
					b.Errorf("Run returned %v", err)
				}
				if took := time.Since(began); took > 1500*time.Millisecond {
					b.Errorf("Run returned after %s", took)
				}
				held := 0
				for _, row := range b.store.Rows() {
					if row.Status == "claimed" {
						held++
					}
				}
				if held < c.enqueued || held > c.enqueued+5 || len(b.queue.ids()) != held {
					b.Errorf("%d rows are held and %d messages were sent, want %d", held, len(b.queue.ids()), c.enqueued)
				}
				b.log.Want(b.T, 0, c.logs)
			})
		})
	}
}

func TestRowThatLostTooManyRunsFails(t *testing.T) {
	test(t, func(b *testBundle) {
		crashing := b.fire("a", 1)
		var failed []int64
		r := b.new(Config{MaxLostRuns: 3, Hooks: Hooks{Failed: func(_ string, row store.Claimed) { failed = append(failed, row.DeliveryID) }}})
		for range 3 {
			b.once(r, 0, 1)
			message, _ := b.queue.next(b.Context())
			if taken, err := waybill.Take(b.Context(), b.store, waybill.TakeRequest{Worker: "crashes", Messages: []waybill.Message{message}}); err != nil || taken[0].Refusal != "" {
				b.Fatalf("take: %+v, %v", taken, err)
			}
			b.sleep(2 * time.Hour)
		}
		healthy := b.fire("a", 2)
		b.before("Ack", func(context.Context, any) error { return errDown })
		b.once(r, 0, 2) // a database that fails harms only the row that crashes
		b.wantIDs("enqueued", b.queue.ids()[3:], healthy)
		b.before("Ack", nil)
		b.sleep(time.Minute)
		b.once(r, 0, 2)
		b.wantIDs("failed", failed, crashing)
		b.log.Want(b.T, 1, "delivery failed for good", "3 runs ended without an outcome")
		if rows := b.store.Rows(); len(rows) != 2 {
			b.Errorf("%d deliveries are owed, want 2", len(rows))
		}
	})
}

func TestStateOfTheQueueIsInTheProcessTable(t *testing.T) {
	test(t, func(b *testBundle) {
		b.queue.answers(func(context.Context, []waybill.Message) error { return errDown })
		b.before("Listen", func(context.Context, any) error { return store.ErrNoNotifications })
		b.run(Config{})
		b.fire("a", 1)
		b.sleep(11 * time.Second)
		state := func() store.QueueState {
			processes, err := b.store.Processes(b.Context())
			if err != nil || len(processes) != 1 {
				b.Fatalf("%d processes (%v), want one", len(processes), err)
			}
			return *processes[0].Queue
		}
		if s := state(); s.Down != errDown.Error() || s.Polling == "" {
			b.Errorf("the state of the queue is %+v, want it down and without notifications", s)
		}
		b.queue.answers(nil)
		b.sleep(time.Minute)
		if s := state(); s.Down != "" {
			b.Errorf("the queue works again, and its state is %+v", s)
		}
	})
}
