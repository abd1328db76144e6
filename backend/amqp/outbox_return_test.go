package amqp_test

import (
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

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
	onBothStores(t, func(s *shop) {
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
			s := newShop(t, services.RabbitMQ(t), openSQLite(t))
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
