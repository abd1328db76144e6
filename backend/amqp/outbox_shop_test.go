package amqp_test

import (
	"context"
	"database/sql"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// shop is a program with an Outbox, and a consumer of a queue that is bound to its exchange.
type shop struct {
	*testing.T
	*amqp.Outbox
	store store.Store
	db    *stores.Database
	proxy *fault.Proxy
	url   string // of RabbitMQ, without the proxy
	log   *logtest.Log

	channel  *amqp091.Channel
	consumed <-chan amqp091.Delivery
}

const exchange = "orders"

var shared = stores.Options{Shared: true, Conns: 4}

func onEachStore(t *testing.T, test func(s *shop)) {
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) { test(newShop(t, services.RabbitMQ(t), db)) }, shared)
}

// open returns another store on the same database, with its own registry.
func (s *shop) open() store.Store { return s.db.Open(waybill.NewRegistry("shop")) }

func newShop(t *testing.T, brokerURL string, db *stores.Database) *shop {
	t.Helper()
	u, err := url.Parse(brokerURL)
	if err != nil {
		t.Fatal(err)
	}
	s := &shop{T: t, store: db.Open(waybill.NewRegistry("shop")), db: db, proxy: fault.NewProxy(t, u.Host), url: brokerURL}
	s.Outbox = s.newOutbox(s.store)
	s.channel = (&testBundle{url: brokerURL}).connect(t)
	if err := s.channel.ExchangeDeclare(exchange, "topic", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	s.consumed = s.consume("#")
	return s
}

func (s *shop) proxiedURL() string {
	u, _ := url.Parse(s.url)
	u.Host = s.proxy.Addr()
	return u.String()
}

func (s *shop) newOutbox(st store.Store) *amqp.Outbox {
	s.Helper()
	logger, log := logtest.New()
	s.log = log
	outbox, err := amqp.NewOutbox(st, s.proxiedURL(), amqp.OutboxOptions{Logger: logger})
	if err != nil {
		s.Fatal(err)
	}
	receiver := st.Info().Registry.Receiver("waybill.rabbitmq")
	receiver.Backoff = waybill.Backoff{Base: 100 * time.Millisecond, Max: 100 * time.Millisecond}
	return outbox
}

// consume returns the messages with keys that match.
func (s *shop) consume(pattern string) <-chan amqp091.Delivery {
	s.Helper()
	q, err := s.channel.QueueDeclare("", false, false, true, false, nil)
	if err == nil {
		err = s.channel.QueueBind(q.Name, pattern, exchange, false, nil)
	}
	if err != nil {
		s.Fatal(err)
	}
	consumed, err := s.channel.Consume(q.Name, "", true, true, false, false, nil)
	if err != nil {
		s.Fatal(err)
	}
	return consumed
}

// run runs an outbox until stop is called or the test ends.
func (s *shop) run(outbox *amqp.Outbox) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := outbox.Run(ctx); err != nil {
			s.Errorf("run: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(stop)
	return stop
}

// transact calls f in a transaction, which commits if f returns nil.
func (s *shop) transact(f func(ctx context.Context, tx waybill.Tx) error) error {
	return s.store.Transaction(s.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
		if tx, ok := tx.(pgx.Tx); ok {
			return f(ctx, tx)
		}
		return f(ctx, waybill.FromSQL(tx.(*sql.Tx)))
	})
}

// place publishes a message for each body in one transaction.
func (s *shop) place(key string, bodies ...string) {
	s.Helper()
	if err := s.transact(func(ctx context.Context, tx waybill.Tx) error {
		for _, body := range bodies {
			if err := s.Publish(ctx, tx, exchange, key, true, false, amqp091.Publishing{Body: []byte(body)}); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		s.Fatal(err)
	}
}

func (s *shop) receive() amqp091.Delivery {
	s.Helper()
	select {
	case d := <-s.consumed:
		return d
	case <-time.After(time.Minute):
		s.Fatalf("no message in a minute; the log:\n%s", strings.Join(s.log.Lines(), ""))
		return amqp091.Delivery{}
	}
}

// want fails the test unless messages with exactly these bodies arrive next, in order.
func (s *shop) want(bodies ...string) {
	s.Helper()
	for i, want := range bodies {
		if got := string(s.receive().Body); got != want {
			s.Fatalf("message %d is %q, want %q", i, got, want)
		}
	}
}

// settled waits until nothing is owed, and returns the deliveries that failed.
func (s *shop) settled() []store.Delivery {
	s.Helper()
	poll.Until(s, "all messages are settled", func() bool {
		counts, err := s.store.Counts(s.Context())
		if err != nil {
			s.Fatal(err)
		}
		return !slices.ContainsFunc(counts, func(c store.Count) bool { return c.Status != waybill.Failed })
	})
	failed, err := s.store.Deliveries(s.Context(), store.Filter{Status: waybill.Failed})
	if err != nil {
		s.Fatal(err)
	}
	return failed
}
