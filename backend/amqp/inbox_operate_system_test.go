//go:build system || soak

package amqp_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func check(t *testing.T, st store.Store) error { return bridge.Check(t.Context(), st, local.New()) }

// inboxProblems is what an operator's status shows.
func (b *billing) inboxProblems(st store.Store) []ops.Problem {
	b.Helper()
	report, err := ops.Status(b.Context(), st, nil)
	wantNoError(b, err)
	return slices.DeleteFunc(report.Problems, func(p ops.Problem) bool { return p.Kind != "inbox_stuck" })
}

func (b *billing) wantProblem(text, fix string) {
	b.Helper()
	st := b.db.Open(waybill.NewRegistry(""))
	poll.Until(b, "the status says "+text, func() bool {
		problems := b.inboxProblems(st)
		return len(problems) == 1 && strings.Contains(advice.Plain(problems[0].Text), text) &&
			strings.Contains(advice.Plain(problems[0].Fix), fix)
	})
}

func TestADeafInboxIsVisible(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		st := b.open()
		collector := metrics.New(metrics.Config{Store: st})
		hasMetric := func(name, series string) bool {
			text, err := testutil.CollectAndFormat(collector, 4, name) // as text
			return err == nil && strings.Contains(string(text), series)
		}
		stop := b.start(b.inbox(st, "odrers", toOrder).Run)
		b.wantProblem("no queue 'odrers'", "")
		wantError(b.T, check(b.T, st), "no queue 'odrers'")
		if !hasMetric("waybill_inbox_up", `{queue="odrers"} 0`) {
			b.Error("the metrics don't show that the inbox is down")
		}
		left, err := ops.Leftovers(b.Context(), st)
		if err != nil || len(left) != 1 || left[0].Kind != "inbox" || left[0].Name != "odrers" {
			b.Errorf("the leftovers are %+v, %v", left, err)
		}

		b.declare("odrers", nil)
		b.publish("odrers", orderMessage("1", 1), orderMessage("1", 1), amqp091.Publishing{}, orderMessage("2", 2))
		poll.Until(b, "all is well", func() bool { return check(b.T, st) == nil && len(b.inboxProblems(st)) == 0 })
		for _, series := range []string{`"stored",queue="odrers"} 2`, `"copy",queue="odrers"} 1`, `"set_aside",queue="odrers"} 1`} {
			poll.Until(b, series, func() bool { return hasMetric("waybill_inbox_messages_total", series) })
		}
		stop()
		wantNoError(b, check(b.T, st))
	})
}

func TestAnInboxsMessagesAreFoundByTheirID(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		st := b.open()
		_, err := st.FireAll(b.Context(), waybill.Envelope{Event: orderPlaced{ID: 1}, CorrelationID: "m2"}, // a bystander
			waybill.Envelope{Event: orderPlaced{ID: 2}, CorrelationID: "old", DedupeKey: "inbox:as in 0.14.0"})
		wantNoError(b, err)
		b.publish("orders", amqp091.Publishing{MessageId: "junk"}, orderMessage("m2", 3))
		b.start(b.inbox(st, "orders", func(message amqp091.Delivery) (any, error) {
			order, err := toOrder(message)
			return waybill.Envelope{Event: order, CorrelationID: "ours", DedupeKey: "order-3"}, err
		}).Run)
		b.wantOrders(1, 2, 3)
		for id, want := range map[string]int{"m2": 1, "junk": 1, "old": 1, "ours": 0} {
			found, err := st.FindByOwnIDs(b.Context(), port.OwnIDs{MessageID: id}, time.Time{})
			if err != nil || len(found.Events) != want {
				b.Errorf("found %v for %q, want %d events: %v", found.Events, id, want, err)
			}
		}
	})
}

func TestAMessageOnlyExpiresBeforeItsFirstAttempt(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		const hour = "3600000"
		var failing, isFixed atomic.Bool
		reg := waybill.NewRegistry("shop")
		waybill.Declare[orderPlaced](reg, "order.placed")
		waybill.On(reg, "order.book", func(context.Context, orderPlaced) error {
			if failing.Load() {
				return waybill.RetryAfter(time.Hour)
			}
			return nil
		})
		st := b.db.Open(reg)
		b.start(b.inbox(st, "orders", func(message amqp091.Delivery) (any, error) {
			if message.MessageId == "aside" && !isFixed.Load() {
				return nil, errors.New("a bug")
			}
			return toOrder(message)
		}).Run)
		publish := func(messageID string, id int, expiration string) {
			message := orderMessage(messageID, id)
			message.Expiration = expiration
			b.publish("orders", message)
		}
		failing.Store(true)
		stop := b.deliver(st)
		publish("retried", 1, hour)
		b.awaitCount(1, "history WHERE outcome = 'retry'")
		stop()
		failing.Store(false)
		publish("aside", 2, hour)
		publish("late", 3, hour)
		publish("in time", 4, "86400000")
		b.wantOrders(1, 3, 4)

		isFixed.Store(true)
		makeLate := func() {
			b.db.Exec("UPDATE #delivery SET due_at = due_at - " + map[bool]string{true: "interval '2h'", false: "7200000000"}[b.db.Name == "postgres"])
		}
		makeLate()
		_, err := st.Retry(b.Context(), store.Filter{Status: waybill.Pending, State: "retrying"})
		wantNoError(b, err)
		stop = b.deliver(st)
		b.awaitCount(3, "history WHERE receiver = 'order.book' AND outcome = 'succeeded'")
		b.awaitCount(1, "history WHERE outcome = 'cancelled' AND error LIKE 'expired%1h0m0s%'")
		stop()
		for _, event := range b.events("order.placed") {
			if event.CorrelationID == "aside" && event.Headers["waybill-expiration"] != "" {
				b.Error("a message that was set aside can still expire")
			}
		}

		_, err = st.Retry(b.Context(), store.Filter{Status: waybill.Cancelled})
		wantNoError(b, err)
		makeLate()
		b.deliver(st)
		b.awaitCount(4, "history WHERE receiver = 'order.book' AND outcome = 'succeeded'")
	})
}

// counted counts the calls that store events.
type counted struct {
	store.Store
	calls atomic.Int64
}

func (c *counted) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	c.calls.Add(1)
	return c.Store.FireAll(ctx, events...)
}

func TestCopiesAreNotStoredOneByOne(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.publish("orders", orderMessages(1, 300)...)
		stop := b.start(b.inbox(b.open(), "orders", toOrder).Run)
		b.wantOrders(span(1, 300)...)
		b.wantSettled(stop)
		b.publish("orders", orderMessages(1, 301)...)
		st := &counted{Store: b.open()}
		b.start(b.inbox(st, "orders", toOrder).Run)
		b.wantOrders(span(1, 301)...)
		if n := st.calls.Load(); n > 2 {
			b.Errorf("%d calls of FireAll, want one for the first copies and one for the new message", n)
		}
	})
}

func TestOneCallConsumesWritesAndPublishes(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.declare("booked", nil)
		ctx, stop := context.WithCancel(b.Context())
		defer stop()
		reg := waybill.NewRegistry("shop")
		waybill.Declare[orderPlaced](reg, "order.placed")
		waybill.On(reg, "order.book", func(ctx context.Context, order orderPlaced) error {
			if order.ID == 2 { // it publishes once the stop has begun
				stop()
				poll.Until(b, "the inbox stops first", func() bool { return b.state("orders").Consumers == 0 })
			}
			return amqp.OutboxFrom(ctx).PublishNow(ctx, "", "booked", false, false, amqp091.Publishing{Body: fmt.Append(nil, order.ID)})
		}, inOrder)
		st := b.db.Open(reg)
		outbox, err := amqp.NewOutbox(st, through(b.proxy, b.url), amqp.OutboxOptions{Logger: b.options.Logger})
		wantNoError(b, err)
		options := bridge.Options{
			Inboxes: []bridge.Inbox{b.inbox(st, "orders", toOrder)}, Outboxes: []bridge.Outbox{outbox}, Logger: b.options.Logger,
		}
		ended := make(chan error, 1)
		b.proxy.Cut()
		go func() { ended <- bridge.Run(ctx, st, local.New(), options) }()
		poll.Until(b, "the outbox fails its check", func() bool { return outbox.Check(ctx) != nil })
		b.proxy.Restore()
		poll.Until(b, "the service is ready", func() bool { return bridge.Check(ctx, st, local.New(), options) == nil })
		b.publish("orders", orderMessage("1", 1))
		poll.Until(b, "the first message is published", func() bool { return b.state("booked").Messages == 1 })
		b.publish("orders", orderMessage("2", 2))
		wantNoError(b, <-ended)
		if published, waiting := b.state("booked").Messages, b.db.Count("delivery"); published+waiting != 2 {
			b.Errorf("%d messages are published and %d are waiting, want 2 in all", published, waiting)
		}
	})
}
