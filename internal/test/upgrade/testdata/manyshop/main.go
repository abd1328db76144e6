// Manyshop is a shop that uses OnMany, Snooze and Unavailable, on any store. It has to compile with the last release
// too, and prints the time of its slowest Fire when it gets SIGTERM.
//
//	manyshop POSTGRES_URL|MYSQL_DSN|sqlite:PATH REDIS_URL
//
// Its destinations are down while the table outage has a row.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

type placed struct {
	ID      int64
	Account string
	Poison  bool // it fails every call of the receiver stock that includes it
}

var db *sql.DB

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// write runs the statements in one transaction, unless the destinations are down.
func write(ctx context.Context, statements ...string) error {
	var outages int
	if err := db.QueryRowContext(ctx, "SELECT count(*) FROM outage").Scan(&outages); err != nil {
		return err
	}
	if outages > 0 {
		must(db.Exec("UPDATE outage SET refused = refused + 1"))
		return waybill.Unavailable(errors.New("the destination is down"))
	}
	tx := must(db.Begin())
	for _, statement := range statements {
		must(tx.Exec(statement))
	}
	return tx.Commit()
}

func reserve(ctx context.Context, orders []placed) error {
	var statements []string
	for _, order := range orders {
		if order.Poison {
			return errors.New("one of these orders is malformed")
		}
		statements = append(statements, fmt.Sprint("UPDATE orders SET reserved = reserved + 1 WHERE id = ", order.ID))
	}
	return write(ctx, statements...)
}

func book(ctx context.Context, orders []placed) error {
	var statements []string
	for _, order := range orders {
		statements = append(statements, fmt.Sprintf("INSERT INTO ledger (order_id, account) VALUES (%d, '%s')", order.ID, order.Account))
	}
	return write(ctx, statements...)
}

// mail snoozes every fifth order once.
func mail(ctx context.Context, order placed) error {
	snooze := fmt.Sprint("UPDATE orders SET snoozed = 1 WHERE snoozed = 0 AND id = ", order.ID)
	if order.ID%5 == 0 && must(must(db.Exec(snooze)).RowsAffected()) > 0 {
		return waybill.Snooze(time.Second)
	}
	return write(ctx, fmt.Sprint("UPDATE orders SET mailed = mailed + 1 WHERE id = ", order.ID))
}

func registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	quickly := waybill.Backoff{Base: 100 * time.Millisecond, Max: time.Second}
	byAccount := &waybill.Flow{Key: waybill.KeyOf(func(order placed) string { return order.Account }), Ordered: true}
	waybill.Declare[placed](reg, "order.placed")
	waybill.OnMany(reg, "stock", reserve, waybill.Options{MaxEvents: 20, Delay: 200 * time.Millisecond, MaxAttempts: 2, Backoff: quickly})
	waybill.OnMany(reg, "ledger", book, waybill.Options{MaxEvents: 20, Backoff: quickly, Flow: byAccount})
	waybill.On(reg, "mail", mail, waybill.Options{Backoff: quickly})
	return reg
}

func open(ctx context.Context, source string) store.Store {
	if path, ok := strings.CutPrefix(source, "sqlite:"); ok {
		st := must(sqlite.Open(ctx, path, registry()))
		db = st.DB()
		return st
	}
	if strings.HasPrefix(source, "postgres") {
		pool := must(pgxpool.New(ctx, source))
		db = stdlib.OpenDB(*pool.Config().ConnConfig)
		return must(postgres.Open(ctx, pool, registry()))
	}
	db = must(sql.Open("mysql", source))
	return must(mysql.Open(ctx, source, registry()))
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	st := open(ctx, os.Args[1])

	slowest := make(chan time.Duration)
	go func() {
		var took time.Duration
		for n := int64(0); ctx.Err() == nil; n++ {
			// The ids of a process rise, and no other process has its accounts.
			order := placed{ID: int64(os.Getpid())*1e6 + n, Account: fmt.Sprint(os.Getpid(), "-", n%3), Poison: n == 10}
			took = max(took, place(st, order))
			time.Sleep(30 * time.Millisecond)
		}
		slowest <- took
	}()
	must(0, bridge.Run(ctx, st, must(waybillasynq.Open(os.Args[2])), bridge.Options{Slots: 6}))
	fmt.Print(<-slowest)
}

// place places an order while the shop is open, and returns the time of its Fire.
func place(st store.Store, order placed) (took time.Duration) {
	tx := must(db.Begin())
	inserted := must(tx.Exec(fmt.Sprintf("INSERT INTO orders (id, poison) SELECT %d, %t FROM open", order.ID, order.Poison)))
	if must(inserted.RowsAffected()) > 0 {
		began := time.Now()
		must(st.Fire(context.Background(), waybill.FromSQL(tx), order))
		took = time.Since(began)
	}
	must(0, tx.Commit())
	return took
}
