//go:build system || soak

package amqp_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// placeMany publishes the bodies 0 to n-1 in one transaction.
func (s *shop) placeMany(n int, route func(i int) (exchange, key string)) {
	s.Helper()
	wantNoError(s, s.transact(func(ctx context.Context, tx waybill.Tx) (err error) {
		for i := 0; i < n && err == nil; i++ {
			exchange, key := route(i)
			err = s.Publish(ctx, tx, exchange, key, true, false, text(strconv.Itoa(i)))
		}
		return err
	}))
}

// drain returns how often each body arrives before a new message. First copies must be in order.
func (s *shop) drain() (bodies map[int]int, total int) {
	s.Helper()
	s.place("end", "end")
	bodies = map[int]int{}
	for last := -1; ; total++ {
		n, err := strconv.Atoi(string(s.receive().Body))
		if err != nil {
			return bodies, total
		}
		if bodies[n]++; bodies[n] == 1 && n < last {
			s.Errorf("message %d arrived after message %d", n, last)
		}
		last = max(last, n)
	}
}

// A healthy queue shares its messages with a full one. It gets each at once. The number of copies
// does not grow with the number of messages.
func TestOutboxBesideFullQueue(t *testing.T) {
	t.Parallel()
	const n = 60
	for name, c := range map[string]struct{ keys, copies int }{"one key": {1, 1}, "a key each": {n, 4}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachStore(t, func(s *shop) {
				s.store.Info().Registry.Receiver("waybill.rabbitmq").Backoff = waybill.Backoff{Base: time.Hour, Max: time.Hour}
				s.declareLimited(0)
				s.placeMany(n, func(i int) (string, string) { return exchange, fmt.Sprint("order.", i%c.keys) })
				s.run(s.Outbox)
				if bodies, total := s.drain(); len(bodies) != n || total != n {
					s.Errorf("%d messages arrived %d times, want %d once each", len(bodies), total, n)
				}
				retried := 0
				poll.Until(s, "all messages are due twice more", func() bool {
					more, err := s.store.Retry(s.Context(), store.Filter{Status: waybill.Pending})
					wantNoError(s, err)
					retried += more
					return retried >= 2*n
				})
				if _, total := s.drain(); total != c.copies {
					s.Errorf("%d copies, want %d", total, c.copies)
				}
			})
		})
	}
}

func (s *shop) declareLimited(length int) {
	_, err := s.channel.QueueDeclare("limited", false, false, true, false, amqp091.Table{"x-max-length": length, "x-overflow": "reject-publish"})
	wantNoError(s, err)
	wantNoError(s, s.channel.QueueBind("limited", "order.*", exchange, false, nil))
}

func TestOutboxFillsQueueThatHasRoomAgain(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		const n = 30
		s.declareLimited(5)
		s.placeMany(n, func(int) (string, string) { return exchange, "order.placed" })
		s.run(s.Outbox)
		poll.Until(s, "a retry fails", func() bool { return len(s.log.Lines("attempt=2", "order.placed")) > 0 })
		var err error
		s.consumed, err = s.channel.Consume("limited", "", true, true, false, false, nil)
		wantNoError(s, err)
		for bodies := map[string]bool{}; len(bodies) < n; {
			bodies[string(s.receive().Body)] = true
		}
		if failed := s.settled(); len(failed) > 0 {
			s.Errorf("failed: %+v", failed)
		}
	})
}

// Every second message would close the channel. Only one of them is tried alone.
func TestOutboxBesideRefusingExchange(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.store.Info().Registry.Receiver("waybill.rabbitmq").Backoff = waybill.Backoff{Base: time.Hour, Max: time.Hour}
		wantNoError(s, s.channel.ExchangeDeclare("internal", "fanout", true, false, true, false, nil))
		s.run(s.Outbox)
		for range 2 {
			s.placeMany(60, func(i int) (string, string) { return []string{"internal", exchange}[i%2], "a" })
			if bodies, total := s.drain(); len(bodies) != 30 || total != 30 {
				s.Errorf("%d messages arrived %d times, want 30 once each", len(bodies), total)
			}
		}
		s.log.Want(s, 1, "message not published")
	})
}

// firstError returns the error of the first attempt of the only message.
func (s *shop) firstError() string {
	s.Helper()
	var attempts []store.Attempt
	poll.Until(s, "an attempt has ended", func() bool {
		attempts, _ = s.store.History(s.Context(), store.HistoryFilter{})
		return len(attempts) > 0
	})
	return attempts[0].Error
}

// Before version 4.2, RabbitMQ delivers a mandatory reply and also returns it.
func TestOutboxSendsDirectReplyOnce(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		const direct = "amq.rabbitmq.reply-to"
		replies, err := s.channel.Consume(direct, "", true, false, false, false, nil)
		wantNoError(s, err)
		wantNoError(s, s.channel.Publish(exchange, "ask", false, false, amqp091.Publishing{ReplyTo: direct}))
		requester := s.receive().ReplyTo
		s.consumed = replies
		s.run(s.Outbox)
		wantNoError(s, s.PublishNow(s.Context(), "", requester, true, false, amqp091.Publishing{Body: []byte("answer")}))
		if reason := s.firstError(); reason != "" {
			s.Errorf("the reply will be repeated: %s", reason)
		}
		wantNoError(s, s.PublishNow(s.Context(), "", requester, true, false, amqp091.Publishing{Body: []byte("end")}))
		s.want("answer", "end")
	})
}

// The plugin for delayed messages returns each mandatory message that it delays. Debian lacks the
// plugin, so an exchange without queues takes its place.
func TestOutboxSendsDelayedMessageOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		exchange string
		delay    any
		retried  bool
	}{
		"number":            {"later", int32(5000), false},
		"text":              {"later", "5000", false},
		"no delay":          {"later", int32(0), true},
		"delay is over":     {"later", int64(-5000), true},
		"built-in exchange": {"amq.direct", int32(5000), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, services.RabbitMQ(t), stores.SQLite(t, shared))
			wantNoError(s, s.channel.ExchangeDeclare("later", "direct", true, false, false, false, nil))
			message := amqp091.Publishing{Headers: amqp091.Table{"x-delay": c.delay}}
			wantNoError(s, s.PublishNow(s.Context(), c.exchange, "mail", true, false, message))
			s.run(s.Outbox)
			if reason := s.firstError(); (reason != "") != c.retried {
				s.Errorf("the first attempt has the error %q", reason)
			}
		})
	}
}

func (s *shop) publishNumbers(exchange, key string, mandatory bool, from, to int) {
	s.Helper()
	wantNoError(s, s.transact(func(ctx context.Context, tx waybill.Tx) (err error) {
		for i := from; i < to && err == nil; i++ {
			err = s.Publish(ctx, tx, exchange, key, mandatory, false, text(strconv.Itoa(i)))
		}
		return err
	}))
}

// neverGiveUp keeps a slow machine from using up a message's attempts, which follow each other quickly in these tests.
func (s *shop) neverGiveUp() {
	s.store.Info().Registry.Receiver("waybill.rabbitmq").MaxAttempts = 30_000
}

// awaitTried waits until n messages have been published or postponed.
func (s *shop) awaitTried(n int) {
	s.Helper()
	poll.Until(s, "all messages have been tried", func() bool {
		rows, err := s.store.Deliveries(s.Context(), store.Filter{Limit: -1})
		wantNoError(s, err)
		untried := func(d store.Delivery) bool { return d.LastError == "" && !d.Status.Settled() }
		return len(rows) == n && !slices.ContainsFunc(rows, untried)
	})
}

func (s *shop) wantNumbers(from, to int) {
	s.Helper()
	for i := from; i < to; i++ {
		s.want(strconv.Itoa(i))
	}
}

// consumeMails declares the queue "mails".
func (s *shop) consumeMails() {
	s.Helper()
	_, err := s.channel.QueueDeclare("mails", false, false, true, false, nil)
	wantNoError(s, err)
	s.consumed, err = s.channel.Consume("mails", "", true, true, false, false, nil)
	wantNoError(s, err)
}

func TestOutboxCancelsMessagesWithoutASubscriber(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		wantNoError(s, s.channel.ExchangeDeclare("news", "direct", true, false, false, false, nil))
		q, err := s.channel.QueueDeclare("", false, false, true, false, nil)
		wantNoError(s, errors.Join(err, s.channel.QueueBind(q.Name, "read", "news", false, nil)))
		routes := [][2]string{{"news", "unread"}, {"news", "read"}, {"", "amq.gen-gone"}, {"news", "read"}}
		for _, r := range routes {
			wantNoError(s, s.PublishNow(s.Context(), r[0], r[1], false, false, amqp091.Publishing{MessageId: "the same"}))
		}
		s.run(s.Outbox)
		s.settled()
		rows, err := s.store.Deliveries(s.Context(), store.Filter{})
		wantNoError(s, err)
		slices.Reverse(rows)
		for i, r := range routes {
			want, reason := waybill.Cancelled, "no queue"
			if r[1] == "read" {
				want, reason = waybill.Succeeded, ""
			}
			if d := rows[i]; d.Status != want || !strings.Contains(d.LastError, reason) {
				s.Errorf("the message for %q is %s: %s", r, d.Status, d.LastError)
			}
		}
	})
}

// The last messages are published when the route already works, and while the first one is waiting for its retry.
func TestOutboxKeepsTheOrderOfAFailedRoute(t *testing.T) {
	t.Parallel()
	bind := func(s *shop) {
		s.consumeMails()
		wantNoError(s, s.channel.ExchangeDeclare("late", "direct", true, false, false, false, nil))
		wantNoError(s, s.channel.QueueBind("mails", "mails", "late", false, nil))
	}
	for name, c := range map[string]struct {
		exchange string
		restarts bool
		mend     func(*shop)
	}{
		"no queue":          {"", false, (*shop).consumeMails},
		"no exchange":       {"late", false, bind},
		"another publisher": {"", true, (*shop).consumeMails},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachStore(t, func(s *shop) {
				s.neverGiveUp()
				stop := s.run(s.Outbox)
				for i := range 3 {
					s.publishNumbers(c.exchange, "mails", c.exchange != "", 10*i, 10*i+10)
					s.awaitTried(10*i + 10)
				}
				s.place("other", "not held up")
				s.want("not held up")
				if c.restarts {
					stop()
				}
				c.mend(s)
				s.publishNumbers(c.exchange, "mails", c.exchange != "", 30, 40)
				if c.restarts {
					s.run(s.newOutbox(s.open()))
				}
				s.wantNumbers(0, 40)
			})
		})
	}
}

// More messages wait than one claim takes.
func TestOutboxGoesOnWhenTheFirstMessageIsCancelled(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		const n = 1200
		s.neverGiveUp()
		s.publishNumbers("", "mails", false, 0, 1)
		s.run(s.Outbox)
		s.awaitTried(1)
		first, err := s.store.Deliveries(s.Context(), store.Filter{})
		wantNoError(s, err)
		s.publishNumbers("", "mails", false, 1, n)
		s.awaitTried(n)
		poll.Until(s, "the first message is cancelled", func() bool {
			_, _, err := s.store.Cancel(s.Context(), store.Filter{IDs: []int64{first[0].ID}})
			wantNoError(s, err)
			rows, err := s.store.Deliveries(s.Context(), store.Filter{IDs: []int64{first[0].ID}})
			return err == nil && rows[0].Status == waybill.Cancelled
		})
		s.consumeMails()
		s.wantNumbers(1, n)
	})
}

// declareMails declares the queue "mails", which rejects what doesn't fit into 100 bytes.
func (s *shop) declareMails() {
	s.Helper()
	_, err := s.channel.QueueDeclare("mails", true, false, false, false, amqp091.Table{"x-max-length-bytes": 100, "x-overflow": "reject-publish"})
	wantNoError(s, err)
}

func (s *shop) mail(body string) {
	s.Helper()
	wantNoError(s, s.PublishNow(s.Context(), "", "mails", false, false, text(body)))
}

// The queue isn't empty when the large message is retried, or when the next one comes.
func TestOutboxGoesPastAMessageThatIsTooLargeForItsQueue(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.declareMails()
		s.neverGiveUp()
		large := strings.Repeat("x", 101)
		stop := s.run(s.Outbox)
		s.mail(large)
		s.awaitTried(1)
		if reason := s.firstError(); !strings.Contains(reason, "101 bytes") {
			s.Fatalf("the error is %q", reason)
		}
		for round := range 2 {
			s.publishNumbers("", "mails", false, 10*round, 10*round+5)
			s.awaitTried(11*round + 6)
			s.mail(large)
			s.awaitTried(11*round + 7)
			_, err := s.store.Retry(s.Context(), store.Filter{Status: waybill.Pending})
			wantNoError(s, err)
			s.publishNumbers("", "mails", false, 10*round+5, 10*round+10)
			poll.Until(s, "the small messages are published", func() bool {
				rows, err := s.store.Deliveries(s.Context(), store.Filter{Status: waybill.Succeeded, Limit: -1})
				return err == nil && len(rows) == 10*round+10
			})
			stop()
			stop = s.run(s.newOutbox(s.open()))
		}
		var err error
		s.consumed, err = s.channel.Consume("mails", "", true, true, false, false, nil)
		wantNoError(s, err)
		s.wantNumbers(0, 20)
	})
}

// The last message would fit at any time.
func TestOutboxKeepsTheOrderOfAFullQueue(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.declareMails()
		s.neverGiveUp()
		s.run(s.Outbox)
		bodies := []string{strings.Repeat("a", 60), strings.Repeat("b", 60), "c"}
		for i, body := range bodies {
			s.mail(body)
			s.awaitTried(i + 1)
		}
		poll.Until(s, "the status can tell which one holds up the other", func() bool {
			return s.db.Count("delivery WHERE last_error LIKE '%room for%'") == 1 && s.db.Count("delivery WHERE last_error LIKE '%is full%'") == 2
		})
		var err error
		s.consumed, err = s.channel.Consume("mails", "", true, true, false, false, nil)
		wantNoError(s, err)
		s.want(bodies...)
	})
}

// publishWith publishes a mandatory message whose body and request-id are its number.
func (s *shop) publishWith(exchange, key, kind string, n int) {
	s.Helper()
	message := text(strconv.Itoa(n))
	message.Headers = amqp091.Table{"kind": kind, "request-id": strconv.Itoa(n)}
	wantNoError(s, s.PublishNow(s.Context(), exchange, key, true, false, message))
}

func TestOutboxGoesPastHeadersThatNoQueueTakes(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"", "order"} {
		t.Run("key "+key, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, services.RabbitMQ(t), stores.SQLite(t, shared))
			s.neverGiveUp()
			s.consumeMails()
			wantNoError(s, s.channel.ExchangeDeclare("kinds", "headers", true, false, false, false, nil))
			wantNoError(s, s.channel.QueueBind("mails", "", "kinds", false, amqp091.Table{"kind": "good"}))
			stop := s.run(s.Outbox)
			for round := range 2 {
				s.publishWith("kinds", key, "typo", -1-round)
				s.awaitTried(11*round + 1)
				for i := range 10 {
					s.publishWith("kinds", key, "good", 10*round+i)
				}
				s.wantNumbers(10*round, 10*round+10)
				stop()
				outbox := s.newOutbox(s.open())
				stop = s.run(outbox)
			}
		})
	}
}

// The route is mended while no process publishes, so that no message is on its way at that moment.
func TestOutboxKeepsTheOrderOfMessagesWithDifferentHeaders(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hasExchange bool
		key         func(int) string
	}{
		"no exchange":             {false, func(int) string { return "" }},
		"no exchange, many keys":  {false, strconv.Itoa},
		"no queue":                {true, func(int) string { return "order" }},
		"no queue, without a key": {true, func(int) string { return "" }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, services.RabbitMQ(t), stores.SQLite(t, shared))
			s.neverGiveUp()
			s.store.Info().Registry.Receiver("waybill.rabbitmq").Backoff = waybill.Backoff{Base: time.Hour, Max: time.Hour}
			declare := func() { wantNoError(s, s.channel.ExchangeDeclare("late", "fanout", true, false, false, false, nil)) }
			if c.hasExchange {
				declare()
			}
			stop := s.run(s.Outbox)
			for i := range 10 {
				s.publishWith("late", c.key(i), "good", i)
				s.awaitTried(i + 1)
			}
			stop()
			declare()
			s.consumeMails()
			wantNoError(s, s.channel.QueueBind("mails", "", "late", false, nil))
			s.publishWith("late", c.key(10), "good", 10)
			s.run(s.newOutbox(s.open()))
			s.wantNumbers(0, 11)
		})
	}
}

func TestOutboxSeparatesTheRoutesOfAnExchangeThatWasMissing(t *testing.T) {
	t.Parallel()
	s := newShop(t, services.RabbitMQ(t), stores.SQLite(t, shared))
	s.neverGiveUp()
	s.consumeMails()
	s.run(s.Outbox)
	s.publishNumbers("late", "unbound", true, 100, 103)
	s.publishNumbers("late", "mails", true, 0, 10)
	s.awaitTried(13)
	wantNoError(s, s.channel.ExchangeDeclare("late", "direct", true, false, false, false, nil))
	wantNoError(s, s.channel.QueueBind("mails", "mails", "late", false, nil))
	s.wantNumbers(0, 10)
}

// An operator creates the exchange, and only binds its queue after the Outbox has tried again.
func TestOutboxDoesNotCancelMessagesThatHaveWaitedForTheirExchange(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"same publisher": false, "another publisher": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachStore(t, func(s *shop) {
				wantCount := func(status waybill.Status, n int) {
					s.Helper()
					s.settled()
					rows, err := s.store.Deliveries(s.Context(), store.Filter{Status: status})
					if err != nil || len(rows) != n {
						s.Fatalf("%d messages are %s, want %d: %v", len(rows), status, n, err)
					}
				}
				s.neverGiveUp()
				stop := s.run(s.Outbox)
				s.publishNumbers("late", "mails", false, 0, 10)
				s.awaitTried(10)
				if restarts {
					stop()
				}
				wantNoError(s, s.channel.ExchangeDeclare("late", "direct", true, false, false, false, nil))
				if restarts {
					s.run(s.newOutbox(s.open()))
				}
				wantCount(waybill.Failed, 10)
				s.publishNumbers("late", "unread", false, 10, 12)
				wantCount(waybill.Cancelled, 2)

				s.consumeMails()
				wantNoError(s, s.channel.QueueBind("mails", "mails", "late", false, nil))
				_, err := s.store.Retry(s.Context(), store.Filter{Status: waybill.Failed})
				wantNoError(s, err)
				s.wantNumbers(0, 10)
			})
		})
	}
}

// The publisher has already seen the exchange, so it only learns from the refused message that it is gone.
func TestOutboxDoesNotCancelAMessageWhoseExchangeWasCreatedAgain(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.neverGiveUp()
		s.store.Info().Registry.Receiver("waybill.rabbitmq").Backoff = waybill.Backoff{Base: time.Hour, Max: time.Hour}
		declare := func() { wantNoError(s, s.channel.ExchangeDeclare("late", "direct", true, false, false, false, nil)) }
		declare()
		s.run(s.Outbox)
		s.publishNumbers("late", "mails", false, 0, 1)
		s.settled()
		wantNoError(s, s.channel.ExchangeDelete("late", false, false))
		s.publishNumbers("late", "mails", false, 1, 2)
		s.awaitTried(2)
		declare()
		_, err := s.store.Retry(s.Context(), store.Filter{Status: waybill.Pending})
		wantNoError(s, err)
		if failed := s.settled(); len(failed) != 1 {
			s.Errorf("%d messages have failed, want 1", len(failed))
		}
	})
}
