// Fullshop is one replica of a service with an Inbox, both Outboxes, a schedule and an ordered receiver, on any store.
// It has to compile with the last release too.
//
//	fullshop NAME POSTGRES_URL|MYSQL_DSN|sqlite:PATH REDIS_URL RABBITMQ_URL
//
// It places orders until it gets SIGUSR1, and then prints "closed". Everything else runs until SIGTERM.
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
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

type (
	payment struct {
		ID, Account int
		StoredBy    string
	}
	tick struct{ Second int64 }
)

var (
	name, source, redisURL, rabbitURL = os.Args[1], os.Args[2], os.Args[3], os.Args[4]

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

func toEvent(message amqp.Delivery) (any, error) {
	p := payment{StoredBy: name}
	err := json.Unmarshal(message.Body, &p)
	return p, err
}

func registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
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

	inbox := must(waybillamqp.NewInbox(st, rabbitURL, "payments", toEvent))
	messages := must(waybillamqp.NewOutbox(st, rabbitURL))
	redis, config := must(asynq.ParseRedisURI(redisURL)), asynq.Config{Concurrency: 4, Queues: map[string]int{"mail": 1}}
	tasks, server := must(waybillasynq.NewOutbox(st, redis, config)), asynq.NewServer(redis, config)
	must(0, server.Start(tasks.Handler(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		_, err := db.ExecContext(ctx, fmt.Sprintf("INSERT INTO mails VALUES ('%s')", task.Payload()))
		return err
	}))))

	var running sync.WaitGroup
	running.Go(func() { must(0, inbox.Run(ctx)) })
	running.Go(func() { must(0, messages.Run(ctx)) })
	running.Go(func() { must(0, tasks.Run(ctx)) })
	running.Go(func() { must(0, bridge.Run(ctx, st, must(waybillasynq.Open(redisURL)), bridge.Options{Slots: 4})) })
	for n := 1; whileOpen.Err() == nil; n++ {
		// A call can time out on a busy machine. That is no failure, because the table says which orders have committed.
		if err := place(db, tasks, messages, fmt.Sprint(name, "/", n), n%5 != 0); err != nil {
			log.Print("ERROR place an order: ", err)
		}
		time.Sleep(40 * time.Millisecond)
	}
	fmt.Print("closed")
	<-ctx.Done()
	server.Shutdown()
	running.Wait()
}

// place writes an order with its task and its message, and then commits them or rolls them back.
func place(db *sql.DB, tasks *waybillasynq.Outbox, messages *waybillamqp.Outbox, id string, commit bool) error {
	ctx := context.Background()
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.Exec(fmt.Sprintf("INSERT INTO orders VALUES ('%s')", id)); err != nil {
		return err
	}
	if _, err := tasks.Enqueue(ctx, waybill.FromSQL(tx), asynq.NewTask("mail", []byte(id)), asynq.Queue("mail")); err != nil {
		return err
	}
	err = messages.Publish(ctx, waybill.FromSQL(tx), "", "orders", true, false, amqp.Publishing{Body: []byte(id)})
	if err != nil || !commit {
		return err
	}
	return tx.Commit()
}
