// Fullshop is one replica of a service with an Inbox, both Outboxes, a schedule and an ordered receiver, on any store.
// It has to compile with the last release too.
//
//	fullshop NAME POSTGRES_URL|MYSQL_DSN|sqlite:PATH REDIS_URL RABBITMQ_URL [api|relay|worker]
//
// Without a role, it has all three. The API doesn't declare any receiver. It places orders until it gets SIGUSR1, and
// then prints "closed". Everything else runs until SIGTERM.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

type (
	payment struct {
		ID, Account int
		StoredBy    string
	}
	tick  struct{ Second int64 }
	order struct {
		PlacedBy string
		N        int
	}
)

var (
	name, source, redisURL, rabbitURL = os.Args[1], os.Args[2], os.Args[3], os.Args[4]

	role = strings.Join(os.Args[5:], "")

	isPostgres = strings.HasPrefix(source, "postgres")
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// execFunc runs a statement in the transaction of a delivery.
type execFunc func(statement string) error

// onTx declares an OnTx receiver with the type of transaction that the store has.
func onTx[T any](reg *waybill.Registry, key string, run func(context.Context, execFunc, T) error, options waybill.Options) {
	if isPostgres {
		waybill.OnTx(reg, key, func(ctx context.Context, tx pgx.Tx, event T) error {
			return run(ctx, func(statement string) error { _, err := tx.Exec(ctx, statement); return err }, event)
		}, options)
		return
	}
	waybill.OnTx(reg, key, func(ctx context.Context, tx *sql.Tx, event T) error {
		return run(ctx, func(statement string) error { _, err := tx.ExecContext(ctx, statement); return err }, event)
	}, options)
}

// book fails some first attempts after it has written, so that later payments could pass their retries.
func book(ctx context.Context, exec execFunc, p payment) error {
	err := exec(fmt.Sprintf("INSERT INTO bookings (payment, account, stored_by, booked_by) VALUES (%d, %d, '%s', '%s')",
		p.ID, p.Account, p.StoredBy, name))
	if err == nil && p.ID%23 == 0 && waybill.DeliveryFrom(ctx).Attempt == 1 {
		return errors.New("the first attempt fails on purpose")
	}
	return err
}

func (o order) id() string { return fmt.Sprint(o.PlacedBy, "/", o.N) }

func toEvent(message amqp.Delivery) (any, error) {
	p := payment{StoredBy: name}
	err := json.Unmarshal(message.Body, &p)
	return p, err
}

func registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order.placed")
	if role == "api" {
		return reg
	}
	insertInto := func(table string) func(context.Context, execFunc, order) error {
		return func(_ context.Context, exec execFunc, o order) error {
			return exec(fmt.Sprintf("INSERT INTO %s (id, placed_by, seq) VALUES ('%s', '%s', %d)", table, o.id(), o.PlacedBy, o.N))
		}
	}
	onTx(reg, "receipts", insertInto("receipts"), waybill.Options{})
	onTx(reg, "shipments", insertInto("shipments"), waybill.Options{
		Flow: &waybill.Flow{Key: waybill.KeyOf(func(o order) string { return o.PlacedBy }), Ordered: true},
	})
	waybill.Declare[payment](reg, "payment.made")
	onTx(reg, "bookkeeping", book, waybill.Options{
		Flow:    &waybill.Flow{Key: waybill.KeyOf(func(p payment) string { return fmt.Sprint(p.Account) }), Ordered: true},
		Backoff: waybill.Backoff{Base: 100 * time.Millisecond, Max: time.Second},
	})
	waybill.Declare[tick](reg, "tick")
	waybill.Every(reg, "each-second", "@every 1s", func(at time.Time) tick { return tick{at.Unix()} })
	onTx(reg, "clock", func(_ context.Context, exec execFunc, t tick) error {
		return exec(fmt.Sprintf("INSERT INTO ticks VALUES (%d)", t.Second))
	}, waybill.Options{})
	return reg
}

func open(ctx context.Context) (*sql.DB, store.Store) {
	if path, ok := strings.CutPrefix(source, "sqlite:"); ok {
		st := must(sqlite.Open(ctx, path, registry()))
		return st.DB(), st
	}
	if isPostgres {
		config := must(pgxpool.ParseConfig(source))
		config.MaxConns = 12
		return stdlib.OpenDB(*config.ConnConfig), must(postgres.Open(ctx, must(pgxpool.NewWithConfig(ctx, config)), registry()))
	}
	return must(sql.Open("mysql", source)), must(mysql.Open(ctx, source, registry()))
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	whileOpen, closeShop := signal.NotifyContext(ctx, syscall.SIGUSR1)
	defer closeShop()
	db, st := open(ctx)
	queue := must(waybillasynq.Open(redisURL))
	if role == "relay" {
		must(0, must(relay.New(relay.Config{Store: st, Backend: queue})).Run(ctx))
		return
	}
	messages := must(waybillamqp.NewOutbox(st, rabbitURL))
	redis := must(asynq.ParseRedisURI(redisURL))
	tasks := must(waybillasynq.NewOutbox(st, redis, config))

	var running sync.WaitGroup
	defer running.Wait()
	switch role {
	case "":
		running.Go(func() { must(0, bridge.Run(ctx, st, queue, bridge.Options{Slots: 4})) })
	case "worker":
		running.Go(func() { must(0, must(worker.New(worker.Config{Store: st, Backend: queue, Slots: 4})).Run(ctx)) })
	}
	if role != "api" {
		inbox, server := must(waybillamqp.NewInbox(st, rabbitURL, "payments", toEvent)), asynq.NewServer(redis, config)
		must(0, server.Start(tasks.Handler(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
			_, err := db.ExecContext(ctx, fmt.Sprintf("INSERT INTO mails VALUES ('%s')", task.Payload()))
			return err
		}))))
		defer server.Shutdown()
		running.Go(func() { must(0, inbox.Run(ctx)) })
		running.Go(func() { must(0, messages.Run(ctx)) })
		running.Go(func() { must(0, tasks.Run(ctx)) })
	}
	for n := 1; role != "worker" && whileOpen.Err() == nil; n++ {
		// A call can time out on a busy machine. That is no failure, because the table says which orders have committed.
		if err := place(db, st, tasks, messages, order{name, n}); err != nil {
			log.Print("ERROR place an order: ", err)
		}
		time.Sleep(40 * time.Millisecond)
	}
	fmt.Print("closed")
	<-ctx.Done()
}

var config = asynq.Config{Concurrency: 4, Queues: map[string]int{"mail": 1}}

// place writes an order with its event, its task and its message. It rolls every fifth one back.
func place(db *sql.DB, st store.Store, tasks *waybillasynq.Outbox, messages *waybillamqp.Outbox, o order) error {
	ctx, id := context.Background(), o.id()
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.Exec(fmt.Sprintf("INSERT INTO orders VALUES ('%s')", id)); err != nil {
		return err
	}
	if _, err := st.Fire(ctx, waybill.FromSQL(tx), o); err != nil {
		return err
	}
	if _, err := tasks.Enqueue(ctx, waybill.FromSQL(tx), asynq.NewTask("mail", []byte(id)), asynq.Queue("mail")); err != nil {
		return err
	}
	err = messages.Publish(ctx, waybill.FromSQL(tx), "", "orders", true, false, amqp.Publishing{Body: []byte(id)})
	if err != nil || o.N%5 == 0 {
		return err
	}
	return tx.Commit()
}
