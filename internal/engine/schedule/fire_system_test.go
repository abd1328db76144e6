//go:build system || soak

package schedule_test

import (
	"context"
	"testing"
	_ "time/tzdata"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestLockedRowHarmsNoOtherSchedule(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, shared))
	reg := ticking("@hourly")
	waybill.Every(reg, "locked", "15 * * * *", tick)
	b.at("01-01T00:30")
	runner := schedule.NewRunner(b.store(reg), b.logger)
	runner.Once(t.Context())
	tx, err := b.db.Pool.Begin(t.Context())
	b.must(err)
	defer tx.Rollback(context.Background())
	_, err = tx.Exec(t.Context(), "SELECT FROM waybill.schedule WHERE name = 'locked' FOR UPDATE")
	b.must(err)
	b.at("01-01T01:30")
	runner.Once(t.Context())
	b.fired("01-01T01:00")
	b.log.Want(t, 1, "schedule failed", "schedule=locked", "another transaction locks its row")
	b.must(tx.Rollback(t.Context()))
	runner.Once(t.Context())
	b.fired("01-01T01:00 01-01T01:15")
}
