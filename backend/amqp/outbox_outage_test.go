package amqp

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// startReplica runs the Outbox of one process. The function cuts its way to RabbitMQ, or restores it.
func startReplica(t *testing.T, st store.Store) (broker *peer, cut func(bool)) {
	broker, log := new(peer), slog.New(slog.DiscardHandler)
	b := broker.open(t, "amqp")
	var isCut atomic.Bool
	connect := b.dialer.nodes[0].connect
	b.dialer.nodes[0].connect = func(ctx context.Context, network, address string) (net.Conn, error) {
		if isCut.Load() {
			return nil, errors.New("no route to host")
		}
		return connect(ctx, network, address)
	}
	s := newSender(st, b.publishers, log)
	s.running, s.interrupt = context.WithCancel(t.Context())
	r, err := relay.New(relay.Config{Store: st, Backend: s, Lane: outboxLane, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(heartbeat.Start(st, log, s.process, &s.tally))
	t.Cleanup(s.stop)
	t.Cleanup(s.election.start())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return broker, func(now bool) {
		if isCut.Store(now); now {
			b.publishers.putBack(nil)
		}
	}
}

func TestProcessTakesOverAfterAnEarlierOutage(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]time.Duration{"there was none": 0, "both have met it": time.Minute} {
		bubble.Run(t, name, func(t *testing.T) {
			database := memstore.New(t, waybill.NewRegistry("shop"))
			outbox, err := NewOutbox(database, "amqp://peer")
			if err != nil {
				t.Fatal(err)
			}
			publish := func() {
				if err := outbox.PublishNow(t.Context(), "", "mails", false, false, messagePublishing("", waybill.Message{}).Publishing); err != nil {
					t.Fatal(err)
				}
			}
			first, cutFirst := startReplica(t, database.Second(database.Info().Registry))
			time.Sleep(time.Second)
			second, cutSecond := startReplica(t, database.Second(database.Info().Registry))

			cutFirst(outage > 0)
			cutSecond(outage > 0)
			publish()
			time.Sleep(outage)
			cutFirst(false)
			time.Sleep(time.Minute)
			cutSecond(false)
			time.Sleep(time.Minute)

			cutFirst(true)
			publish()
			time.Sleep(20 * time.Second)
			if one, two := first.count(methodPublish), second.count(methodPublish); one != 1 || two != 1 {
				t.Errorf("the processes have published %d and %d messages, want one each", one, two)
			}
		})
	}
}
