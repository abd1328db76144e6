// Program is every program of the service that package deploys tests. Its argument says which role it has and what it
// declares. It has to compile with the last release too.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/deploys"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

const (
	slots       = 4
	callTimeout = time.Minute // a busy machine can exceed the default
	// lease limits the wait for a killed worker's rows, in case the machine is too busy for Waybill to notice the kill.
	lease = 30 * time.Second
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var config deploys.Config
	check(json.Unmarshal([]byte(os.Args[1]), &config))
	st, db := open(config, registry(config))
	switch config.Role {
	case deploys.API:
		fmt.Println(deploys.Ready)
		fireUntil(stopping, st, db, config)
	case deploys.Worker:
		go announce(stopping, st, time.Now())
		check(bridge.Run(stopping, st, local.New(), bridge.Options{Slots: slots}))
	case deploys.Status:
		check(json.NewEncoder(os.Stdout).Encode(must(ops.Status(stopping, st, nil))))
	}
}

func registry(config deploys.Config) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	var lanes []string
	for _, r := range config.Receivers {
		if !slices.Contains(lanes, r.Lane) {
			lanes = append(lanes, r.Lane)
			reg.AddLane(r.Lane, waybill.LaneOptions{QueueLease: lease})
		}
		reg.Add(receiver(r, config.Process))
		for _, former := range r.Former {
			reg.Rename(former, r.Name)
		}
	}
	if newer, ok := any(reg).(interface{ Remove(string) }); ok {
		for _, name := range config.Removed {
			newer.Remove(name)
		}
	}
	if newer, ok := any(reg).(interface{ AllowUnmatched(...string) }); ok {
		newer.AllowUnmatched(config.Allowed...)
	}
	return reg
}

// receiver records its runs in the transaction that records their success, so a kill never repeats one.
func receiver(r deploys.Receiver, process int) waybill.Receiver {
	options := waybill.Options{
		Lane: r.Lane, Lease: lease, MaxAttempts: 1000, Backoff: waybill.Backoff{Base: 100 * time.Millisecond, Max: time.Second},
	}
	if r.Ordered {
		options.Flow = &waybill.Flow{Ordered: true, Key: func(_ *waybill.Registry, event *waybill.Event) (string, error) {
			return strconv.Itoa(decode(event).Account), nil
		}}
	}
	return waybill.Receiver{
		Key: r.Name, Event: r.Event, Options: options, TxType: "*sql.Tx",
		RunTx: func(ctx context.Context, tx any, d *waybill.Delivery) error {
			_, err := tx.(*sql.Tx).ExecContext(ctx, fmt.Sprintf(
				"INSERT INTO ran (job, event, receiver, process) VALUES (%d, %d, '%s', %d)",
				r.Job, decode(d.Event).ID, d.Receiver, process))
			return err
		},
	}
}

// open migrates first, as many programs do, so the first process of a newer release upgrades the tables.
func open(config deploys.Config, reg *waybill.Registry) (store.Store, *sql.DB) {
	ctx := context.Background()
	switch config.Store {
	case "postgres":
		settings := must(pgxpool.ParseConfig(config.Address))
		settings.MaxConns = 2 * slots
		pool, options := must(pgxpool.NewWithConfig(ctx, settings)), postgres.Options{Timeout: callTimeout}
		must(postgres.Migrate(ctx, pool, options))
		return must(postgres.Open(ctx, pool, reg, options)), stdlib.OpenDBFromPool(pool)
	case "mysql":
		options := mysql.Options{Timeout: callTimeout}
		must(mysql.Migrate(ctx, config.Address, options))
		return must(mysql.Open(ctx, config.Address, reg, options)), must(sql.Open("mysql", config.Address))
	default:
		st := must(sqlite.Open(ctx, config.Address, reg, sqlite.Options{Timeout: callTimeout}))
		return st, st.DB()
	}
}

// announce says that the worker is ready once the other processes can see it and its relays.
func announce(ctx context.Context, st store.Store, started time.Time) {
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		processes, _ := st.Processes(ctx) // it tries again after an error
		processes = slices.DeleteFunc(processes, func(p store.Process) bool { return p.StartedAt.Before(started) })
		if len(processes) > len(st.Info().Registry.Lanes()) {
			fmt.Println(deploys.Ready)
			return
		}
	}
}
