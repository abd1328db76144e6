package demo

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/engine/ability"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

const cleanupTimeout = 20 * time.Second

func (d *demo) onExit(remove func(ctx context.Context) error) { d.cleanup = append(d.cleanup, remove) }

// removeAll removes everything that the demo created, even if ctx has ended.
func (d *demo) removeAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	var errs []error
	for _, remove := range slices.Backward(d.cleanup) {
		if err := remove(ctx); err != nil {
			errs = append(errs, fmt.Errorf("the demo could not remove %s*: %w", d.namespace, err))
		}
	}
	return errors.Join(errs...)
}

// open opens the store and the queue, and passes them to Opened.
func (d *demo) open(ctx context.Context, reg *waybill.Registry, keep time.Duration) error {
	if err := d.openStore(ctx, reg, keep); err != nil {
		return err
	}
	if err := d.openQueue(ctx); err != nil || d.Opened == nil {
		return err
	}
	return d.Opened(d.store, d.queue)
}

// openStore creates tables in the given database, or in a file in a temporary folder.
func (d *demo) openStore(ctx context.Context, reg *waybill.Registry, keep time.Duration) error {
	options := wire.StoreOptions{
		URL: d.Store, Registry: reg, Namespace: d.namespace, Name: "waybill demo",
		Conns: processes*slots + 10, Keep: keep, Logger: d.Logger,
	}
	onServer := d.Store != ""
	if !onServer {
		folder, err := os.MkdirTemp("", "waybill-demo-")
		if err != nil {
			return fmt.Errorf("create a temporary folder: %w: set TMPDIR to a writable folder", err)
		}
		d.onExit(func(context.Context) error { return os.RemoveAll(folder) })
		d.Store = "sqlite:" + filepath.Join(folder, "demo.db")
		options.URL = d.Store
	}
	if _, err := wire.Migrate(ctx, options); err != nil {
		return fmt.Errorf("--store: %w", err)
	}
	if onServer {
		d.onExit(func(ctx context.Context) error { return wire.Drop(ctx, options) })
	}
	st, closeStore, err := wire.OpenStore(ctx, options)
	if err != nil {
		return fmt.Errorf("--store: %w", err)
	}
	d.store = st
	d.onExit(func(context.Context) error { closeStore(); return nil })
	// This cannot use inTx, because MySQL commits the transaction at CREATE TABLE.
	tables, table := st.Tables(), "waybill_reservation"
	if wire.IsPostgres(d.Store) {
		table = "waybill.reservation"
	}
	d.table = tables.Name("reservation")
	d.onExit(func(ctx context.Context) error { return tables.Write(ctx, sqldb.Exec("DROP TABLE IF EXISTS "+table)) })
	return tables.Write(ctx, sqldb.Exec("CREATE TABLE "+table+" (delivery_id bigint)"))
}

func (d *demo) inTx(ctx context.Context, f func(ctx context.Context, tx *sql.Tx) error) error {
	return d.store.Transaction(ctx, "*sql.Tx", func(ctx context.Context, tx any, _ store.Store) error {
		return f(ctx, tx.(*sql.Tx))
	})
}

// openQueue opens the queue, or starts a Redis inside this process.
func (d *demo) openQueue(ctx context.Context) error {
	options := wire.QueueOptions{URL: d.Backend, StoreURL: d.Store, Name: "waybill demo", Logger: d.Logger}
	remove := func(context.Context) error { return nil }
	switch scheme, _, _ := strings.Cut(strings.ToLower(d.Backend), ":"); scheme {
	case "", Asynq:
		var err error
		if d.outage.redis, options.URL, err = d.startRedis(); err != nil {
			return err
		}
	case Local:
		options.URL = "local:"
	case "redis", "rediss", "redis-sentinel", "rediss-sentinel", "redis-cluster", "rediss-cluster":
		remove = func(ctx context.Context) error { return d.deleteFromRedis(ctx, options.URL) }
	case "amqp", "amqps":
		remove = func(context.Context) error { return d.deleteFromRabbitMQ(options.URL) }
	case "river", "river+postgres", "river+postgresql":
		if err := d.migrateRiver(ctx, &options); err != nil {
			return fmt.Errorf("--backend: %w", err)
		}
	}
	queue, closeQueue, err := wire.OpenQueue(ctx, options)
	if err != nil {
		return fmt.Errorf("--backend: %w", err)
	}
	d.queue = queue
	d.onExit(func(context.Context) error { closeQueue(); return nil })
	if checker := ability.Declared[backend.Checker](queue); checker != nil {
		if err := checker.Check(ctx, d.queueName()); err != nil {
			return fmt.Errorf("--backend: %w", err)
		}
	}
	d.onExit(remove)
	return nil
}

// startRedis starts a Redis inside this process.
func (d *demo) startRedis() (server *miniredis.Miniredis, url string, err error) {
	server = miniredis.NewMiniRedis()
	if err := server.Start(); err != nil {
		return nil, "", fmt.Errorf("start a Redis inside this process: %w", err)
	}
	d.onExit(func(context.Context) error { server.Close(); return nil })
	return server, "redis://" + server.Addr() + "?read_timeout=10s", nil // a busy machine is slow
}

// migrateRiver creates River's tables in a separate schema.
func (d *demo) migrateRiver(ctx context.Context, options *wire.QueueOptions) error {
	schema := d.namespace + "_river"
	database, other := strings.CutPrefix(options.URL, "river+")
	if !other {
		database, options.URL = d.Store, "river:"
	}
	separator := "?"
	if strings.Contains(options.URL, "?") {
		separator = "&"
	}
	options.URL += separator + "schema=" + schema
	if _, err := wire.MigrateQueue(ctx, *options); err != nil {
		return err
	}
	d.onExit(func(ctx context.Context) error {
		return wire.Drop(ctx, wire.StoreOptions{URL: database, Namespace: schema})
	})
	return nil
}

func (d *demo) queueName() string { return d.store.Info().Queue(waybill.DefaultLane) }

// deleteFromRedis deletes all keys of Asynq for the queue.
func (d *demo) deleteFromRedis(ctx context.Context, rawURL string) error {
	client, err := redisconn.Open(rawURL)
	if err != nil {
		return err
	}
	defer client.Close()
	node, pattern := client, "*{"+d.queueName()+"}*"
	if cluster, ok := client.(*redis.ClusterClient); ok {
		if node, err = cluster.MasterForKey(ctx, pattern); err != nil {
			return err
		}
	}
	keys := node.Scan(ctx, 0, pattern, 1000).Iterator()
	for keys.Next(ctx) {
		if err := client.Unlink(ctx, keys.Val()).Err(); err != nil {
			return err
		}
	}
	// Asynq's DeleteQueue refuses a queue with active tasks and leaves its counters, so the keys go first.
	err = asynq.NewInspectorFromRedisClient(client).DeleteQueue(d.queueName(), true)
	if errors.Is(err, asynq.ErrQueueNotFound) {
		err = nil
	}
	return errors.Join(keys.Err(), err)
}

func (d *demo) deleteFromRabbitMQ(rawURLs string) (err error) {
	first, _, _ := strings.Cut(rawURLs, ",")
	conn, err := amqp091.Dial(first)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	_, err = channel.QueueDelete(d.queueName(), false, false, false)
	return err
}
