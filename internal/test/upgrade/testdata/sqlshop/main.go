// Sqlshop is the shop on MySQL or SQLite. It has to compile with the last release too, and migrates when it starts.
//
//	sqlshop DSN|sqlite:PATH REDIS_URL [features]
//
// With features, it also has an ordered receiver and a subscriber.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/sqlite"
)

type (
	placed struct{ ID int64 }
	entry  struct {
		ID      int64
		Account string
	}
)

var hasFeatures = len(os.Args) > 3

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	count := func(column string) func(context.Context, *sql.Tx, placed) error {
		return func(ctx context.Context, tx *sql.Tx, event placed) error {
			_, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE orders SET %s = %[1]s + 1 WHERE id = %d", column, event.ID))
			return err
		}
	}
	waybill.Declare[placed](reg, "order.placed")
	waybill.OnTx(reg, "stock", count("reserved"))
	if !hasFeatures {
		return reg
	}
	waybill.OnTx(reg, "audit", count("audited"), waybill.Options{Subscribe: true})
	waybill.Declare[entry](reg, "entry")
	waybill.OnTx(reg, "ledger", func(ctx context.Context, tx *sql.Tx, e entry) error {
		_, err := tx.ExecContext(ctx, "INSERT INTO ledger (order_id, account) VALUES (?, ?)", e.ID, e.Account)
		return err
	}, waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(func(e entry) string { return e.Account }), Ordered: true}})
	return reg
}

func open(ctx context.Context, source string) (*sql.DB, store.Store) {
	if path, ok := strings.CutPrefix(source, "sqlite:"); ok {
		st := must(sqlite.Open(ctx, path, registry()))
		return st.DB(), st
	}
	must(mysql.Migrate(ctx, source))
	return must(sql.Open("mysql", source)), must(mysql.Open(ctx, source, registry()))
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	db, st := open(ctx, os.Args[1])

	redis, config := must(asynq.ParseRedisURI(os.Args[2])), asynq.Config{Concurrency: 4}
	outbox, server := must(waybillasynq.NewOutbox(st, redis, config)), asynq.NewServer(redis, config)
	must(0, server.Start(outbox.Handler(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		_, err := db.ExecContext(ctx, "UPDATE orders SET mailed = mailed + 1 WHERE id = ?", string(task.Payload()))
		return err
	}))))

	var running sync.WaitGroup
	running.Go(func() { must(0, outbox.Run(ctx)) })
	running.Go(func() { must(0, bridge.Run(ctx, st, must(waybillasynq.Open(os.Args[2])), bridge.Options{Slots: 4})) })
	slowest := make([]time.Duration, 3)
	for i := range slowest {
		running.Go(func() {
			for ctx.Err() == nil {
				account := fmt.Sprint(os.Getpid(), "-", i, "-", rand.IntN(3)) // no other goroutine has it
				slowest[i] = max(slowest[i], place(context.Background(), db, st, outbox, account))
			}
		})
	}
	<-ctx.Done()
	server.Shutdown()
	running.Wait()
	fmt.Print(slices.Max(slowest))
}

// place places an order while the shop is open, and returns the time of its Fire.
func place(ctx context.Context, db *sql.DB, st store.Store, outbox *waybillasynq.Outbox, account string) (took time.Duration) {
	tx := must(db.BeginTx(ctx, nil))
	inserted := must(tx.Exec("INSERT INTO orders (has_features) SELECT ? FROM open", hasFeatures))
	if id := must(inserted.LastInsertId()); must(inserted.RowsAffected()) > 0 {
		began := time.Now()
		must(st.Fire(ctx, waybill.FromSQL(tx), waybill.Envelope{Event: placed{id}, DedupeKey: fmt.Sprint(id)}))
		took = time.Since(began)
		must(outbox.Enqueue(ctx, waybill.FromSQL(tx), asynq.NewTask("mail", fmt.Append(nil, id))))
		if hasFeatures {
			must(st.Fire(ctx, waybill.FromSQL(tx), entry{id, account}))
		}
	}
	must(0, tx.Commit())
	time.Sleep(100 * time.Millisecond)
	return took
}
