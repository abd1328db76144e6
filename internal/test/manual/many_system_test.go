//go:build system || soak

package manual_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/waybilltest"
)

type Reading struct {
	Sensor string
	Value  float64
}

func declareReadings(reg *waybill.Registry, pool *pgxpool.Pool) {
	waybill.Declare[Reading](reg, "reading.taken")
	waybill.OnMany(reg, "readings.save", func(ctx context.Context, readings []Reading) error {
		deliveries := waybill.DeliveriesFrom(ctx)
		failed := map[int]error{}
		err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			for i, r := range readings {
				// This is a savepoint, so a row that PostgreSQL refuses doesn't abort the transaction.
				failed[i] = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
					_, err := tx.Exec(ctx, `INSERT INTO reading VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`,
						deliveries[i].IdempotencyKey(), r.Sensor, r.Value)
					return err
				})
			}
			return nil // returning Except here would roll back the good rows
		})
		if err != nil {
			return err // the commit has failed, so none of the events has succeeded
		}
		return waybill.Except(failed)
	})
}

func TestCommitBeforeExcept(t *testing.T) {
	t.Parallel()
	checkExample(t, "many_system_test.go", "many.md", "## When some of the events fail")
	pool := services.Pool(t, services.Postgres(t))
	const table = `CREATE TABLE reading (id uuid PRIMARY KEY, sensor text, value float8 CHECK (value >= 0))`
	if _, err := pool.Exec(t.Context(), table); err != nil {
		t.Fatal(err)
	}
	reg := waybill.NewRegistry()
	declareReadings(reg, pool)
	st := waybilltest.SQLite(t, reg)
	if _, err := st.FireAll(t.Context(), Reading{"a", 1}, Reading{"b", -1}, Reading{"c", 1}); err != nil {
		t.Fatal(err)
	}
	if got := waybilltest.Deliver(t, st); got != (waybilltest.Delivered{Succeeded: 2, Retried: 1}) {
		t.Errorf("the outcomes are %+v", got)
	}
	var stored string
	err := pool.QueryRow(t.Context(), `SELECT COALESCE(string_agg(sensor, '' ORDER BY sensor), '') FROM reading`).Scan(&stored)
	if err != nil || stored != "ac" {
		t.Errorf("the table has %q, %v, want the two successes", stored, err)
	}
}
