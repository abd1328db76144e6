package budget_test

import (
	"context"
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

// The budgets of the two Outboxes are in their own packages.
func TestBudgetOfLocal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		type order struct{ Note string }
		var ran atomic.Int64
		meter, reg := budget.New(t), waybill.NewRegistry("shop")
		waybill.Declare[order](reg, "order")
		waybill.On(reg, "job", func(context.Context, order) error { ran.Add(1); return nil })
		st, err := postgres.Open(t.Context(), meter.Pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			options := bridge.Options{Slots: 10, Logger: slog.New(slog.DiscardHandler)}
			if err := bridge.Run(t.Context(), st, local.New(), options); err != nil {
				t.Error(err)
			}
		})

		event := order{strings.Repeat("n", 200)}
		fire := func(tx pgx.Tx) error {
			_, err := st.Fire(t.Context(), tx, event)
			return err
		}
		meter.Check(budget.Cost{Statements: 8.83, RoundTrips: 5.56, Allocations: 500}, fire, func() int { return int(ran.Load()) })
	})
}
