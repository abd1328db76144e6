package calls_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// fireExpiring fires events as an Inbox does for messages that expire after 10 seconds.
func (b *testBundle) fireExpiring(names string) {
	events := changes(names)
	for i, event := range events {
		events[i] = waybill.Envelope{Event: event, Headers: map[string]string{stored.ExpirationHeader: "10000"}}
	}
	must(b.store.FireAll(b.t.Context(), events...))
}

func TestExpiredMessagesNeitherLeadNorJoinACall(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: ordered()}, nil)
		b.fireExpiring("a")
		b.fire("b")
		b.fireExpiring("cd")
		time.Sleep(11 * time.Second)
		b.fireExpiring("ef")
		b.start(bridge.Options{})
		time.Sleep(9 * time.Second)
		b.expect("bef", "c0 s1 c0 c0 s1 s1")
	})
}

func TestMessagesOfAFailedCallDoNotExpire(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: ordered()}, atFirst(waybill.RetryAfter(time.Minute)))
		b.fireExpiring("abcd")
		b.start(bridge.Options{})
		time.Sleep(2 * time.Minute)
		b.expect("abcd ab cd", "s1 s1 s1 s1")
	})
}

func TestExpiredMessagesDoNotShortenACall(t *testing.T) {
	t.Parallel()
	for name, flow := range map[string]*waybill.Flow{"ordered": ordered(), "unordered": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				b := setup(t, db, waybill.Options{Flow: flow, MaxEvents: 3}, nil)
				for _, name := range []string{"a", "b", "c", "d"} {
					b.fire(name)
					b.fireExpiring("xy")
				}
				time.Sleep(11 * time.Second)
				b.start(bridge.Options{})
				time.Sleep(9 * time.Second)
				b.expect("abc d", "s1 c0 c0 s1 c0 c0 s1 c0 c0 s1 c0 c0")
			})
		})
	}
}

// slowQueue delays each message, as a busy lane does.
type slowQueue struct {
	backend.TaskBackend
	messages atomic.Int64
}

func (q *slowQueue) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return q.TaskBackend.Consume(ctx, queue, slots, func(ctx context.Context, m waybill.Message) error {
		q.messages.Add(1)
		time.Sleep(time.Second)
		return handle(ctx, m)
	})
}

// Each delivery that is next in line would expire on its way through the queue.
func TestReceiverCatchesUpWithExpiringMessages(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: ordered()}, func(ctx context.Context, _ string, _ int) error {
			deliveries := waybill.DeliveriesFrom(ctx)
			for _, d := range deliveries[1:] {
				if age := deliveries[0].ClaimedAt.Sub(d.Event.RecordedAt); age >= 10*time.Second {
					t.Errorf("delivery %d has run after %s", d.ID, age)
				}
			}
			return nil
		})
		b.fireExpiring(strings.Repeat("x", 300)) // more than a page
		queue := &slowQueue{TaskBackend: local.New()}
		for i := range 60 {
			if i == 40 {
				b.startOn(queue, bridge.Options{})
			}
			b.fireExpiring("a")
			time.Sleep(300 * time.Millisecond)
		}
		time.Sleep(20 * time.Second)
		states := ""
		for _, d := range b.deliveries() {
			states += string(d.Status[:1])
		}
		caughtUp := strings.HasPrefix(states, strings.Repeat("c", 307)) && strings.HasSuffix(states, strings.Repeat("s", 40))
		if !caughtUp || queue.messages.Load() > 12 {
			t.Errorf("%d messages in the queue have left the deliveries as %s", queue.messages.Load(), states)
		}
	})
}

// Each turn comes later than a message lasts.
func TestARateLimitedReceiverStillRuns(t *testing.T) {
	t.Parallel()
	for size, want := range map[int][2]string{1: {"b", "c0 c0 s1 p0 p0 p0"}, 100: {"bde", "c0 c0 s1 c0 s1 s1"}} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				flow := &waybill.Flow{Key: byKey, Ordered: true, Limit: waybill.Limit{Rate: 2, Per: time.Minute, Burst: 1}}
				b := setup(t, db, waybill.Options{Flow: flow, MaxEvents: size}, nil)
				b.fireExpiring("aa")
				time.Sleep(11 * time.Second)
				b.fireExpiring("bc")
				b.start(bridge.Options{})
				time.Sleep(27 * time.Second)
				b.fireExpiring("de")
				time.Sleep(15 * time.Second)
				b.expect(want[0], want[1])
			})
		})
	}
}

func TestACallAfterExpiredMessagesKeepsItsOrderWhenItFails(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: ordered()}, atFirst(waybill.RetryAfter(time.Minute)))
		b.fireExpiring("xy")
		time.Sleep(11 * time.Second)
		b.fireExpiring("abcd")
		b.start(bridge.Options{})
		time.Sleep(5 * time.Second)
		b.fire("e")
		time.Sleep(5 * time.Minute)
		b.expect("abcd ab cd e", "c0 c0 s1 s1 s1 s1 s1")
		var expired, cancelled int64
		for _, tally := range must(b.store.Tallies(t.Context(), time.Time{})) {
			expired, cancelled = expired+tally.ExpiredDeliveries, cancelled+tally.Cancelled+tally.Withdrawn
		}
		if expired != 2 || cancelled != 0 {
			t.Errorf("the status counts %d expired and %d cancelled deliveries", expired, cancelled)
		}
	})
}

func TestAnExpiredMessageFarBehindDoesNotShortenACall(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b, page := setup(t, db, waybill.Options{Flow: ordered(), MaxEvents: 500}, nil), strings.Repeat("a", 260)
		b.fire(page)
		b.fireExpiring("x")
		b.fire("b")
		time.Sleep(11 * time.Second)
		b.start(bridge.Options{})
		time.Sleep(9 * time.Second)
		b.expect(page+"b", strings.Repeat("s1 ", len(page))+"c0 s1")
	})
}

func TestTheMessageThatKeepsItsPlaceCanBeCancelled(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: time.Hour, Burst: 1}}}, nil)
		b.fireExpiring("aa")
		time.Sleep(11 * time.Second)
		b.fireExpiring("bc")
		b.start(bridge.Options{})
		time.Sleep(5 * time.Second)
		b.expect("", "c0 c0 p0 p0")
		if _, _, err := b.store.Cancel(t.Context(), store.Filter{Receiver: "index"}); err != nil {
			t.Fatal(err)
		}
		b.expect("", "c0 c0 c0 c0")
	})
}
