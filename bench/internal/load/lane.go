package load

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bench/internal/system"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

const (
	name  = "bench" // of the event and of its receiver
	batch = 100     // rows per firing transaction and per claim
)

// Queue is the queue of a lane.
type Queue string

// The store is in PostgreSQL, except with SQLite.
const (
	Asynq           Queue = "asynq"
	River           Queue = "river" // in the store's database
	RiverApart      Queue = "river-other-database"
	RabbitMQ        Queue = "rabbitmq" // a quorum queue
	RabbitMQClassic Queue = "rabbitmq-classic"
	Local           Queue = "local"
	SQLite          Queue = "local-sqlite"
)

// lane is an empty store and an empty queue for one run.
type lane struct {
	*run
	store   store.Store
	queue   backend.TaskBackend
	receive func(*waybill.Delivery) error
}

var log = slog.New(slog.DiscardHandler)

func (r *run) openLane(ctx context.Context, q Queue) (l *lane, err error) {
	l = &lane{run: r, receive: func(*waybill.Delivery) error { return nil }}
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: name, Event: name, Run: func(_ context.Context, d *waybill.Delivery) error { return l.receive(d) }})
	if q == SQLite {
		l.store, err = r.openSQLite(ctx, reg)
	} else {
		l.store, err = r.env.OpenStore(ctx, reg)
	}
	if err != nil {
		return nil, err
	}
	return l, l.openQueue(ctx, q)
}

func (r *run) openSQLite(ctx context.Context, reg *waybill.Registry) (*sqlite.Store, error) {
	folder, err := os.MkdirTemp("", "waybill-bench-")
	if err != nil {
		return nil, err
	}
	r.env.OnEnd(func(context.Context) error { return os.RemoveAll(folder) })
	st, err := sqlite.Open(ctx, filepath.Join(folder, "bench.db"), reg, sqlite.Options{Logger: log})
	if err == nil {
		r.env.OnEnd(func(context.Context) error { return st.Close() })
	}
	return st, err
}

func (l *lane) openQueue(ctx context.Context, q Queue) error {
	url, err := l.urlOf(ctx, q)
	if err != nil {
		return err
	}
	options := wire.QueueOptions{URL: url, StoreURL: l.database, Logger: log}
	if _, err := wire.MigrateQueue(ctx, options); err != nil {
		return err
	}
	queue, closeQueue, err := wire.OpenQueue(ctx, options)
	if err != nil {
		return err
	}
	l.queue = queue
	l.env.OnEnd(func(context.Context) error { closeQueue(); return nil })
	l.env.DeleteAtEnd(url, l.queueName())
	return nil
}

func (r *run) urlOf(ctx context.Context, q Queue) (string, error) {
	switch q {
	case Asynq:
		return r.Redis, nil
	case River:
		return "river:", nil
	case RiverApart:
		other, err := r.env.Database(ctx, r.Postgres)
		return "river+" + other, err
	case RabbitMQ:
		return r.AMQP, nil
	case RabbitMQClassic:
		return withParameter(r.AMQP, "queue_type=classic"), nil
	}
	return "local:", nil
}

func withParameter(url, parameter string) string {
	if strings.Contains(url, "?") {
		return url + "&" + parameter
	}
	return url + "?" + parameter
}

func (l *lane) queueName() string { return l.store.Info().Queue(waybill.DefaultLane) }

// serve runs a relay and a worker while f runs. It returns an error if a delivery did not
// succeed at the first attempt.
func (l *lane) serve(ctx context.Context, acked func(), f func(context.Context) error) error {
	var wrong atomic.Int64
	r, err := relay.New(relay.Config{Store: l.store, Backend: l.queue, BatchSize: batch, NoWindow: l.NoWindow, Logger: log})
	if err != nil {
		return err
	}
	w, err := worker.New(worker.Config{Store: l.store, Backend: l.queue, Slots: l.Slots, Logger: log, Hooks: worker.Hooks{
		Refused: func(waybill.Taken, time.Duration) { wrong.Add(1) },
		Lost:    func(*waybill.Delivery) { wrong.Add(1) },
		Acked: func(_ *waybill.Delivery, ack store.Ack) {
			if ack.Status != waybill.Succeeded {
				wrong.Add(1)
			}
			acked()
		},
	}})
	if err != nil {
		return err
	}
	err = during(ctx, system.Together(r.Run, w.Run), f)
	if n := wrong.Load(); err == nil && n > 0 {
		return fmt.Errorf("%d messages were refused, or runs were lost or failed", n)
	}
	return err
}
