//go:build system || soak

package amqp_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// The team's publishers and consumers have the same result with and without Waybill. Waybill runs
// a lane in their virtual host, and an Outbox that publishes to their exchange and queue.
func TestTeamWorkload(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, order string) map[string][]string {
		s := newShop(t, services.RabbitMQ(t), stores.Postgres(t, shared))
		work := func() {}
		if order == "Waybill first" {
			work = startWaybill(s)
		}
		team := startTeam(t, s.url)
		team.work(0)
		if order == "team first" {
			work = startWaybill(s)
		}
		for n := 1; n <= 5; n++ {
			work()
			team.work(n)
		}
		if failed := s.settled(); len(failed) > 0 {
			t.Errorf("failed: %+v", failed)
		}
		return team.result()
	}
	want := run(t, "alone")
	if len(want["work"]) != 18 || len(want["dead"]) != 12 || len(want["parked"]) != 6 {
		t.Fatalf("without Waybill: %v", want)
	}
	for _, order := range []string{"Waybill first", "team first"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(want, run(t, order)); diff != "" {
				t.Errorf("(-alone +beside Waybill):\n%s", diff)
			}
		})
	}
}

// startWaybill returns when the lane and the Outbox work. work gives each one message.
func startWaybill(s *shop) (work func()) {
	var runs atomic.Int64
	s.store.Info().Registry.Add(waybill.Receiver{Key: "mail", Event: "placed", Run: func(context.Context, *waybill.Delivery) error {
		runs.Add(1)
		return nil
	}})
	queue := open(s, s.url, amqp.Options{})
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	running.Go(func() {
		if err := bridge.Run(s.Context(), s.store, queue); err != nil {
			s.Error(err)
		}
	})
	s.run(s.Outbox)
	work = func() {
		_, err := s.store.FireAll(s.Context(), waybill.Event{Name: "placed", Payload: []byte("{}")})
		wantNoError(s, err)
		s.place("work", "recorded")
	}
	work()
	s.settled()
	poll.Until(s, "the receiver runs", func() bool { return runs.Load() == 1 })
	return work
}

const directReply = "amq.rabbitmq.reply-to"

func startTeam(t *testing.T, url string) *team {
	m := &team{t, (&testBundle{url: url}).connect(t), map[string]<-chan amqp091.Delivery{}, map[string][]string{}}
	wantNoError(t, m.channel.Confirm(false))
	for name, args := range map[string]amqp091.Table{
		"work":    {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"},
		"delayed": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead", "x-message-ttl": 10},
		"parked":  {"x-max-priority": 5},
		"dead":    nil,
	} {
		_, err := m.channel.QueueDeclare(name, true, false, false, false, args)
		wantNoError(t, err)
		wantNoError(t, m.channel.QueueBind(name, name, exchange, false, nil))
	}
	for _, name := range []string{"work", "dead", directReply} {
		var err error
		m.consumers[name], err = m.channel.Consume(name, "", name != "work", false, false, false, nil)
		wantNoError(t, err)
	}
	return m
}

// work has a request with its reply, a message that fails twice, one that expires and one that stays.
func (m *team) work(n int) {
	msg := amqp091.Publishing{AppId: "team", Priority: uint8(n), Body: []byte(strconv.Itoa(n))}
	request := msg
	request.ReplyTo = directReply
	m.publish(exchange, "work", request)
	d := m.receive("work")
	m.publish("", d.ReplyTo, msg)
	wantNoError(m, d.Ack(false))
	m.receive(directReply)

	m.publish(exchange, "work", msg)
	wantNoError(m, m.receive("work").Reject(true))
	wantNoError(m, m.receive("work").Reject(false))
	m.receive("dead")

	m.publish(exchange, "delayed", msg)
	m.receive("dead")
	m.publish(exchange, "parked", msg)
}

func (m *team) publish(exchange, key string, msg amqp091.Publishing) {
	ctx, cancel := context.WithTimeout(m.Context(), time.Minute)
	defer cancel()
	confirm, err := m.channel.PublishWithDeferredConfirm(exchange, key, false, false, msg)
	wantNoError(m, err)
	if ok, err := confirm.WaitContext(ctx); !ok {
		m.Fatalf("no confirm for key %s: %v", key, err)
	}
}

func (m *team) result() map[string][]string {
	for {
		d, ok, err := m.channel.Get("parked", true)
		wantNoError(m, err)
		if !ok {
			return m.received
		}
		m.record("parked", d)
	}
}
