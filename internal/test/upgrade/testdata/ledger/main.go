// Ledger fires ordered entries and delivers them to a URL, until it gets SIGTERM. It has to compile with the last
// release too.
//
//	ledger NAME DATABASE_URL REDIS_URL DESTINATION_URL
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/postgres"
)

type entry struct {
	ID           int64
	Key, FiredBy string
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	name, database, redis, destination := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	poolConfig := must(pgxpool.ParseConfig(database))
	poolConfig.MaxConns = 10
	pool := must(pgxpool.NewWithConfig(ctx, poolConfig))

	send := func(ctx context.Context, e entry) error {
		var n int
		if err := pool.QueryRow(ctx, "SELECT n FROM entry WHERE id = $1", e.ID).Scan(&n); err != nil {
			return err
		}
		response, err := http.Post(destination, "text/plain", strings.NewReader(fmt.Sprintln(e.Key, n, e.FiredBy, name)))
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[entry](reg, "entry")
	waybill.On(reg, "ledger", send, waybill.Options{
		Flow:    &waybill.Flow{Key: waybill.KeyOf(func(e entry) string { return e.Key }), Ordered: true},
		Backoff: waybill.Backoff{Base: 100 * time.Millisecond, Max: time.Second},
	})
	st := must(postgres.Open(ctx, pool, reg))

	var running sync.WaitGroup
	running.Go(func() { must(0, bridge.Run(ctx, st, must(waybillasynq.Open(redis)))) })
	for range 2 {
		running.Go(func() {
			for ctx.Err() == nil {
				fire(context.Background(), pool, st, entry{rand.Int64(), fmt.Sprint("account-", rand.IntN(4)), name})
				time.Sleep(30 * time.Millisecond)
			}
		})
	}
	running.Wait()
}

// fire fires an entry while the ledger is open. The entry gets its number after Fire, so only the lock of
// Fire makes the numbers of a key follow the order of its events.
func fire(ctx context.Context, pool *pgxpool.Pool, st *postgres.Store, e entry) {
	must(0, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		if must(tx.Exec(ctx, "SELECT FROM open")).RowsAffected() == 0 {
			return nil
		}
		must(st.Fire(ctx, tx, e))
		time.Sleep(rand.N(30 * time.Millisecond))
		_, err := tx.Exec(ctx, "INSERT INTO entry (id) VALUES ($1)", e.ID)
		return err
	}))
}
