//go:build system || soak

package amqp_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Consumers get exactly what they got from Channel.PublishWithContext, except that persistent is the default.
// The test is not parallel, because its large message keeps the processors busy.
func TestOutboxPublishesTheSameMessage(t *testing.T) {
	nested := amqp091.Table{
		"text": "acme <&> \u2028 ü", "binary": "\xff\x00", "nul": "a\x00b", "empty": "", "yes": true, "nil": nil,
		"byte": byte(200), "int8": int8(-8), "int16": int16(-16), "int": 7, "int32": int32(math.MinInt32), "int64": int64(math.MinInt64),
		"uint16": uint16(math.MaxUint16), "uint32": uint32(math.MaxUint32), "float32": float32(0.1), "float64": 0.1, "big": 1e300,
		"bytes": []byte{0, 255}, "no bytes": []byte{}, "decimal": amqp091.Decimal{Scale: 2, Value: 995}, "time": time.Unix(1_790_000_000, 0),
		"array": []any{int32(1), "two", []any{}, amqp091.Table{"three": int64(3)}, nil},
	}
	headers := amqp091.Table{"table": nested, "empty table": amqp091.Table{}}
	for key, value := range nested {
		headers[key] = value
	}
	publishings := []amqp091.Publishing{
		{
			MessageId: "m-1", Headers: headers, ContentType: "application/json", ContentEncoding: "utf-8", DeliveryMode: amqp091.Persistent,
			Priority: 9, CorrelationId: "c-1", ReplyTo: "answers", Expiration: "600000", Timestamp: time.Now(), Type: "order.placed", AppId: "shop",
			Body: []byte(" {\"id\": 1,\t\"id\": 1.0, \"name\": \"\\u0000\\ud800 <ü>\"}\n"),
		},
		{MessageId: "2", DeliveryMode: amqp091.Transient, Priority: 255, Timestamp: time.Unix(0, 0), Body: []byte("null")},
		{MessageId: "3"},
		{MessageId: "4", Body: []byte{}},
		{MessageId: "5", Body: []byte("<order id=\"5\">ü\u2028</order>")},
		{MessageId: "6", Body: []byte("text with a zero byte \x00")},
		{MessageId: "7", Body: []byte("\x0a\xff\xfe\x00\x01")},
		{MessageId: "8", Body: []byte(`"text"`)},
		{MessageId: "9", Body: []byte(strings.Repeat("large ", 500_000))},
	}
	onEachStore(t, func(s *shop) {
		var want []amqp091.Delivery
		u, _ := url.Parse(s.url)
		publishings := slices.Clone(publishings)
		publishings[0].UserId = u.User.Username()
		for _, p := range publishings {
			if p.DeliveryMode == 0 {
				p.DeliveryMode = amqp091.Persistent
			}
			if err := s.channel.PublishWithContext(s.Context(), exchange, "order.placed", true, false, p); err != nil {
				s.Fatal(err)
			}
			want = append(want, s.receive())
		}
		s.run(s.Outbox)
		if err := s.transact(func(ctx context.Context, tx waybill.Tx) error {
			for _, p := range publishings {
				if err := s.Publish(ctx, tx, exchange, "order.placed", true, false, p); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			s.Fatal(err)
		}
		for _, want := range want {
			got := s.receive()
			diff := cmp.Diff(want, got, cmpopts.IgnoreFields(amqp091.Delivery{}, "Acknowledger", "DeliveryTag", "Body"))
			if diff != "" || !bytes.Equal(want.Body, got.Body) {
				s.Errorf("message %s with body %.100q, want body %.100q (-want +got):\n%s", want.MessageId, got.Body, want.Body, diff)
			}
		}
	})
}

func TestOutboxFollowsTheTransaction(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.run(s.Outbox)
		msg := func(body string) amqp091.Publishing { return amqp091.Publishing{Body: []byte(body)} }
		undone := errors.New("the card was refused")
		if err := s.transact(func(ctx context.Context, tx waybill.Tx) error {
			return errors.Join(s.Publish(ctx, tx, exchange, "a", false, false, msg("rolled back")), undone)
		}); !errors.Is(err, undone) {
			s.Fatal(err)
		}
		// Code below the transaction has only the context.
		below := func(ctx context.Context) error {
			return s.PublishWithContext(ctx, exchange, "b", false, false, msg("committed"))
		}
		if err := s.transact(func(ctx context.Context, tx waybill.Tx) error { return below(waybill.WithTx(ctx, tx)) }); err != nil {
			s.Fatal(err)
		}
		d := s.receive()
		if string(d.Body) != "committed" || len(d.MessageId) != 36 {
			s.Errorf("message %+v", d)
		}
		wantError(s, below(s.Context()), `exchange "orders" with key "b"`, "no transaction", "waybill.WithTx", "PublishNow")
		if err := s.PublishNow(s.Context(), exchange, "c", false, false, msg(`{"order": {"id": 7}}`)); err != nil {
			s.Fatal(err)
		}
		s.want(`{"order": {"id": 7}}`)
		found, err := s.store.FindEvents(s.Context(), store.Search{Path: []string{"order", "id"}, Value: "7"})
		if err != nil || len(found) != 1 || found[0].Headers["exchange"] != exchange || found[0].Headers["key"] != "c" {
			s.Errorf("operators find %+v, %v", found, err)
		}
		if failed := s.settled(); len(failed) > 0 {
			s.Errorf("failed: %+v", failed)
		}
	})
}

// What RabbitMQ would refuse in any case is refused in the caller's transaction.
func TestOutboxRefusesAtPublish(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 256)
	onEachStore(t, func(s *shop) {
		for name, c := range map[string]struct {
			exchange, key string
			immediate     bool
			msg           amqp091.Publishing
			text          string
		}{
			"immediate":         {immediate: true, text: "immediate since version 3.0"},
			"long exchange":     {exchange: long, text: "the exchange has 256 bytes"},
			"long key":          {key: long, text: "the key has 256 bytes"},
			"long property":     {msg: amqp091.Publishing{CorrelationId: long}, text: "the correlation_id has 256 bytes"},
			"binary property":   {msg: amqp091.Publishing{Type: "\xff"}, text: "not valid text"},
			"expiration":        {msg: amqp091.Publishing{Expiration: "10s"}, text: `"10s" is not a number of milliseconds`},
			"long expiration":   {msg: amqp091.Publishing{Expiration: "3600000000000"}, text: "more than ten years"},
			"timestamp":         {msg: amqp091.Publishing{Timestamp: time.Unix(1_790_000_000_000, 0)}, text: "check its unit"},
			"delivery mode":     {msg: amqp091.Publishing{DeliveryMode: 3}, text: "the delivery mode is 3"},
			"copies":            {msg: amqp091.Publishing{Headers: amqp091.Table{"CC": "b"}}, text: "header CC is a string"},
			"type of a header":  {msg: amqp091.Publishing{Headers: amqp091.Table{"n": uint64(1)}}, text: "uint64 not supported"},
			"name of a header":  {msg: amqp091.Publishing{Headers: amqp091.Table{"t": amqp091.Table{long: 1}}}, text: "header name"},
			"number in headers": {msg: amqp091.Publishing{Headers: amqp091.Table{"n": math.NaN()}}, text: "NaN"},
			"long headers":      {msg: amqp091.Publishing{Headers: amqp091.Table{"n": strings.Repeat("x", 130_000)}}, text: "the limit is"},
		} {
			err := s.transact(func(ctx context.Context, tx waybill.Tx) error {
				return s.Publish(ctx, tx, c.exchange, c.key, false, c.immediate, c.msg)
			})
			if err == nil || !strings.Contains(err.Error(), c.text) {
				s.Errorf("%s: error %v, want one with %q", name, err, c.text)
			}
		}
		if events, err := s.store.Events(s.Context(), store.EventFilter{}); err != nil || len(events) > 0 {
			s.Errorf("%d events, %v", len(events), err)
		}
	})
}

// RabbitMQ closes the channel because of some messages. Only these are retried and fail, with
// RabbitMQ's reason. The others arrive in order.
func TestOutboxSeparatesMessagesAtFault(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.store.Info().Registry.Receiver("waybill.rabbitmq").MaxAttempts = 2
		if err := s.channel.ExchangeDeclare("internal", "fanout", true, false, true, false, nil); err != nil {
			s.Fatal(err)
		}
		atFault := []struct {
			exchange, key string
			msg           amqp091.Publishing
			text          string
		}{
			{"missing", "a", amqp091.Publishing{}, "no exchange 'missing'"},
			{"", "no such queue", amqp091.Publishing{}, "no queue takes the message"},
			{exchange, "a", amqp091.Publishing{UserId: "other"}, "user_id property set to 'other'"},
			{"internal", "a", amqp091.Publishing{}, "internal exchange"},
		}
		var bodies []string
		if err := s.transact(func(ctx context.Context, tx waybill.Tx) error {
			for i := range 40 {
				if i%10 == 5 {
					f := atFault[i/10]
					if err := s.Publish(ctx, tx, f.exchange, f.key, true, false, f.msg); err != nil {
						return err
					}
				}
				bodies = append(bodies, fmt.Sprint(i))
				if err := s.Publish(ctx, tx, exchange, "a", true, false, amqp091.Publishing{Body: []byte(bodies[i])}); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			s.Fatal(err)
		}
		s.run(s.Outbox)
		var arrived []string
		seen := map[string]bool{}
		for len(arrived) < len(bodies) {
			if d := s.receive(); !seen[d.MessageId] { // there can be copies
				seen[d.MessageId] = true
				arrived = append(arrived, string(d.Body))
			}
		}
		if diff := cmp.Diff(bodies, arrived); diff != "" {
			s.Errorf("arrived (-want +got):\n%s", diff)
		}
		failed := s.settled()
		slices.Reverse(failed)
		if len(failed) != len(atFault) {
			s.Fatalf("%d messages failed, want %d: %+v", len(failed), len(atFault), failed)
		}
		for i, d := range failed {
			if d.Attempts != 2 || !strings.Contains(d.LastError, atFault[i].text) {
				s.Errorf("message %d failed after %d attempts: %s", i, d.Attempts, d.LastError)
			}
		}
		// After a timeout on a busy machine, the queue counts as down until the relay's next heartbeat.
		poll.Until(s, "the only problem is 4 failed deliveries", func() bool {
			report, err := ops.Status(s.Context(), s.store, nil)
			wantNoError(s, err)
			return len(report.Problems) == 1 && report.Problems[0].Kind == "failed" && report.Problems[0].Deliveries == 4
		})
	})
}

// A mandatory message waits until a queue takes it.
func TestOutboxRetriesMandatoryMessage(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.run(s.Outbox)
		if err := s.PublishNow(s.Context(), "", "mails", true, false, amqp091.Publishing{Body: []byte("early")}); err != nil {
			s.Fatal(err)
		}
		poll.Until(s, "an attempt fails", func() bool {
			attempts, err := s.store.History(s.Context(), store.HistoryFilter{})
			return err == nil && len(attempts) > 0 && strings.Contains(attempts[0].Error, `declare the queue "mails"`)
		})
		if _, err := s.channel.QueueDeclare("mails", false, false, true, false, nil); err != nil {
			s.Fatal(err)
		}
		var err error
		if s.consumed, err = s.channel.Consume("mails", "", true, true, false, false, nil); err != nil {
			s.Fatal(err)
		}
		s.want("early")
	})
}

// Publish accepts a message exactly if the server accepts it from a plain channel.
func TestOutboxRefusesLikeRabbitMQ(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	outbox, err := amqp.NewOutbox(memstore.New(t, waybill.NewRegistry("shop")), b.url)
	if err != nil {
		t.Fatal(err)
	}
	compare := func(name, exchange string, msg amqp091.Publishing) {
		channel := b.connect(t)
		wantNoError(t, channel.Confirm(false))
		confirm, err := channel.PublishWithDeferredConfirm(exchange, "a", false, false, msg)
		accepted := err == nil && confirm.Wait()
		if err := outbox.PublishNow(t.Context(), exchange, "a", false, false, msg); (err == nil) != accepted {
			t.Errorf("%s: RabbitMQ accepts it: %t, and Publish returns %v", name, accepted, err)
		}
	}
	for _, expiration := range []string{"0", "-0", "+5", "-1", " 5", "1.5", "1_0", "4294967296", "315360000000", "315360000001"} {
		compare("expiration "+expiration, "", amqp091.Publishing{Expiration: expiration})
	}
	for name, msg := range map[string]amqp091.Publishing{
		"direct reply-to":     {ReplyTo: "amq.rabbitmq.reply-to"},
		"forwarded reply-to":  {ReplyTo: "amq.rabbitmq.reply-to.abc"},
		"BCC without a value": {Headers: amqp091.Table{"BCC": nil}},
		"CC with a number":    {Headers: amqp091.Table{"CC": []any{"b", 1}}},
		"long header":         {Headers: amqp091.Table{"n": strings.Repeat("x", 120_000)}},
		"many short values":   {Headers: amqp091.Table{"n": slices.Repeat([]any{""}, 30_000)}},
		"large body":          {Body: make([]byte, size(1, 17)<<20)},
	} {
		compare(name, "", msg)
	}
	compare("internal exchange", "amq.rabbitmq.trace", amqp091.Publishing{})
}

func TestOutboxMaxMessageSize(t *testing.T) {
	t.Parallel()
	st, url := memstore.New(t, waybill.NewRegistry("shop")), setup(t, amqp.Options{}, "").url
	_, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{MaxMessageSize: -1})
	wantError(t, err, "MaxMessageSize is -1")
	outbox, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{MaxMessageSize: 3})
	wantNoError(t, err)
	wantNoError(t, outbox.PublishNow(t.Context(), "", "a", false, false, amqp091.Publishing{Body: []byte("abc")}))
	wantError(t, outbox.PublishNow(t.Context(), "", "a", false, false, amqp091.Publishing{Body: []byte("abcd")}), "4 bytes", "MaxMessageSize")
}

// A slow machine can only make the last message later.
func TestOutboxGathersAfterABurst(t *testing.T) {
	t.Parallel()
	s := newShop(t, services.RabbitMQ(t), stores.Postgres(t, shared))
	outbox, err := amqp.NewOutbox(s.open(), s.url, amqp.OutboxOptions{GatherFor: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	s.run(outbox)
	s.place("order", "first")
	s.want("first")
	began := time.Now()
	s.place("order", "1", "2", "3")
	s.want("1", "2", "3")
	s.place("order", "last")
	s.want("last")
	if took := time.Since(began); took < time.Second {
		t.Errorf("the last message came %s after the burst, so it didn't wait for others", took)
	}
}
