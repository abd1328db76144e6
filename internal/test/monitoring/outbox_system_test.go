//go:build system || soak

package monitoring_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/connect/admin"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/store"
)

func (s *site) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// startOutbox starts an Outbox with two pieces of work that succeed, and one that keeps failing.
type startOutbox func(s *site, st store.Store, collector *metrics.Collector) (stop func())

func startAsynq(s *site, st store.Store, collector *metrics.Collector) (stop func()) {
	redis, queue := services.NewRedisClient(s.T, services.Redis(s.T)), services.Unique(s.T)
	config := hibiken.Config{Queues: map[string]int{queue: 1}, LogLevel: hibiken.FatalLevel, TaskCheckInterval: 50 * time.Millisecond}
	outbox, err := asynq.NewOutboxFromRedisClient(st, redis.Client, config, asynq.OutboxOptions{
		Metrics: collector, Logger: slog.New(slog.DiscardHandler), Flows: &asynq.Flows{queue: {Limit: waybill.Limit{Concurrency: 5}}},
	})
	s.ok(err)
	for _, name := range []string{"mail", "mail", "unknown"} {
		_, err := outbox.EnqueueNow(s.Context(), hibiken.NewTask(name, nil), hibiken.Queue(queue))
		s.ok(err)
	}
	mux := hibiken.NewServeMux()
	mux.HandleFunc("mail", func(context.Context, *hibiken.Task) error { return nil })
	server := outbox.NewServerFromRedisClient(redis.Client, config)
	s.ok(server.Start(outbox.Handler(mux)))
	return s.run(server.Shutdown, outbox)
}

func startRabbitMQ(s *site, st store.Store, collector *metrics.Collector) (stop func()) {
	url := services.RabbitMQ(s.T)
	conn, err := amqp091.Dial(url)
	s.ok(err)
	defer conn.Close()
	channel, err := conn.Channel()
	s.ok(err)
	_, err = channel.QueueDeclare("payments", true, false, false, false, nil)
	s.ok(err)
	s.ok(channel.QueueBind("payments", "paid", "amq.topic", false, nil)) // otherwise its messages would be cancelled
	outbox, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{Metrics: collector, Logger: slog.New(slog.DiscardHandler)})
	s.ok(err)
	for _, exchange := range []string{"amq.topic", "amq.topic", "unknown"} {
		s.ok(outbox.PublishNow(s.Context(), exchange, "paid", false, false, amqp091.Publishing{}))
	}
	return s.run(func() {}, outbox)
}

func TestOutboxesFeedEveryPanel(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]startOutbox{"Asynq": startAsynq, "RabbitMQ": startRabbitMQ} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.WallClock(t)
			s, db := &site{T: t, series: map[string][]string{}}, stores.SQLite(t)
			st := db.Open(waybill.NewRegistry("shop"))
			db.SetClockOffset(-time.Minute) // arrivals need the samples of two minutes
			s.ok(st.Sample(t.Context()))
			db.SetClockOffset(0)
			s.ok(st.Sample(t.Context()))
			collector := metrics.New(metrics.Config{Store: st, Backlog: true})
			handler, err := admin.Handler(admin.Config{Metrics: collector})
			s.ok(err)
			s.targets = map[string]http.Handler{"shop": handler}

			stop := start(s, st, collector)
			poll.Until(t, "each has had an attempt", func() bool { return db.Count("history WHERE attempts = 1") == 3 })
			stop() // so that all hooks have been called
			s.scrape()
			s.scrape()

			r := s.recording(name).as("waybill")
			for _, query := range append(dashboardQueries(t)[1:], // the first one lists problems
				`waybill_attempts_total{outcome="succeeded", lane!=""} == 2`, `waybill_attempts_total{outcome="retried"} >= 1`,
				`waybill_delivery_seconds_count == 2`, `waybill_run_seconds_count >= 3`, `waybill_queue_wait_seconds_count >= 3`,
				`waybill_claimed_total >= 3`, `waybill_enqueued_total >= 3`, `waybill_leases_lost_total`,
			) {
				if name == "Asynq" || !strings.Contains(query, "waybill_limited") { // messages don't have a Flow
					r.Queries = append(r.Queries, r.returns(query))
				}
			}
			promtool(t, r.promTest)
		})
	}
}
