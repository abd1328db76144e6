package budget_test

import (
	"context"
	"database/sql"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/budget"
	"github.com/waybill-go/waybill/store/postgres"
)

type order struct{ Note string }

// The budgets of the two Outboxes are in their own packages.
var plainCost = budget.Cost{Statements: 8.8, RoundTrips: 5.54, Allocations: 460}

func declarePlain(reg *waybill.Registry, run func() error) {
	waybill.On(reg, "job", func(context.Context, order) error { return run() })
}

func TestBudgetOfLocal(t *testing.T) { checkLocal(t, 10, plainCost, declarePlain, nil) }

// An event from an API without the receiver has the same budget as one from the worker's own program.
func TestBudgetOfASeparateAPI(t *testing.T) {
	checkLocal(t, 10, plainCost, declarePlain, func(*waybill.Registry, func() error) {})
}

func TestBudgetOfOnTx(t *testing.T) {
	checkOnTx[pgx.Tx](t, budget.Cost{Statements: 15.65, RoundTrips: 8.46, Allocations: 580})
}

func TestBudgetOfOnTxWithDatabaseSQL(t *testing.T) {
	checkOnTx[*sql.Tx](t, budget.Cost{Statements: 15.65, RoundTrips: 8.46, Allocations: 632})
}

func checkOnTx[Tx any](t *testing.T, cost budget.Cost) {
	const slots = 2 // the pool has to be larger
	checkLocal(t, slots, cost, func(reg *waybill.Registry, run func() error) {
		waybill.OnTx(reg, "job", func(context.Context, Tx, order) error { return run() })
	}, nil)
}

// checkLocal fires from the worker's own store, unless it gets the declarations of an API.
func checkLocal(t *testing.T, slots int, cost budget.Cost, inWorker, inAPI func(reg *waybill.Registry, run func() error)) {
	bubble.Test(t, func(t *testing.T) {
		var ran atomic.Int64
		meter := budget.New(t)
		open := func(declare func(*waybill.Registry, func() error)) *postgres.Store {
			reg := waybill.NewRegistry("shop")
			waybill.Declare[order](reg, "order")
			declare(reg, func() error { ran.Add(1); return nil })
			st, err := postgres.Open(t.Context(), meter.Pool, reg)
			if err != nil {
				t.Fatal(err)
			}
			return st
		}
		st := open(inWorker)
		api := st
		if inAPI != nil {
			api = open(inAPI)
		}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			options := bridge.Options{Slots: slots, Logger: slog.New(slog.DiscardHandler)}
			if err := bridge.Run(t.Context(), st, local.New(), options); err != nil {
				t.Error(err)
			}
		})

		event := order{strings.Repeat("n", 200)}
		fire := func(tx pgx.Tx) error {
			_, err := api.Fire(t.Context(), tx, event)
			return err
		}
		meter.Check(cost, fire, func() int { return int(ran.Load()) })
	})
}
