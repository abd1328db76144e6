package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/behaviour"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

const (
	slots       = 10          // Waybill's default
	callTimeout = time.Minute // of calls to servers, whose defaults a busy machine can exceed
	maxRows     = 1000
)

type database struct {
	store   store.Store
	outside store.Store // for the test's commands, which have to work while the pool is full
	tables  *sql.DB     // the same for the program's own table
	pool    pool
}

// writesTable gets a row from each run of an OnTx receiver, in the run's transaction.
func writesTable(config behaviour.Config) string { return "writes_of_" + config.Namespace }

func openDatabase(ctx context.Context, config behaviour.Config, reg *waybill.Registry) database {
	switch config.Store {
	case "postgres":
		return openPostgres(ctx, config, reg)
	case "mysql":
		options := mysql.Options{Namespace: config.Namespace, Timeout: callTimeout, MaxConns: config.MaxConns}
		must(mysql.Migrate(ctx, config.Address, options))
		st := must(mysql.Open(ctx, config.Address, reg, options))
		return database{st, st, must(sql.Open("mysql", config.Address)), sqlPool(must(sql.Open("mysql", config.Address)))}
	case "sqlite":
		st := must(sqlite.Open(ctx, config.Address, reg, sqlite.Options{Timeout: callTimeout}))
		return database{st, st, st.DB(), sqlPool(must(sql.Open("sqlite", config.Address)))}
	}
	panic("unknown store " + config.Store)
}

func openPostgres(ctx context.Context, config behaviour.Config, reg *waybill.Registry) database {
	connect := func(size int) *pgxpool.Pool {
		settings := must(pgxpool.ParseConfig(config.Address))
		settings.MaxConns = int32(size)
		return must(pgxpool.NewWithConfig(ctx, settings))
	}
	size := poolSize
	for _, options := range config.Receivers {
		if options.OnTx {
			size = slots + 1 // Waybill refuses to start with fewer
		}
	}
	shared, outside := connect(size), connect(2)
	options := postgres.Options{Namespace: config.Namespace, Timeout: callTimeout}
	must(postgres.Migrate(ctx, shared, options))
	st := must(postgres.Open(ctx, shared, reg, options))
	return database{st, must(postgres.New(outside, reg, options)), stdlib.OpenDBFromPool(outside), pgxPool(shared)}
}

// outcomes reads the deliveries first, so one that has finished never lacks its failure event or its write.
func (db database) outcomes(ctx context.Context, config behaviour.Config) map[int64]behaviour.Outcome {
	outcomes := map[int64]behaviour.Outcome{}
	for _, d := range must(db.outside.Deliveries(ctx, store.Filter{Limit: maxRows})) {
		outcomes[d.EventID] = behaviour.Outcome{Status: d.Status, Attempts: d.Attempts}
	}
	for _, event := range must(db.outside.Events(ctx, store.EventFilter{Name: failureEvent, Limit: maxRows})) {
		var failure waybill.Failure
		check(json.Unmarshal(event.Payload, &failure))
		outcome := outcomes[failure.EventID]
		outcome.FailureEvents++
		outcomes[failure.EventID] = outcome
	}
	rows := must(db.tables.QueryContext(ctx, "SELECT event FROM "+writesTable(config)))
	for rows.Next() {
		var event int64
		check(rows.Scan(&event))
		outcome := outcomes[event]
		outcome.Writes++
		outcomes[event] = outcome
	}
	check(rows.Err())
	return outcomes
}

// endLeases does what "bridge retry --lost" does, without waiting until the worker counts as lost.
func (db database) endLeases(ctx context.Context) {
	for _, d := range must(db.outside.Deliveries(ctx, store.Filter{Status: waybill.Running, Limit: maxRows})) {
		for _, row := range must(db.outside.Lookup(ctx, []int64{d.ID})) {
			must(db.outside.Extend(ctx, row.Message, 0))
		}
	}
}
