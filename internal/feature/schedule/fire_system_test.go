//go:build system || soak

package schedule_test

import (
	"testing"
	_ "time/tzdata"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestLockedRowHarmsNoOtherSchedule(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(testing.TB, ...stores.Options) *stores.Database{
		"postgres": stores.Postgres, "mysql": stores.MySQL,
	} {
		t.Run(name, func(t *testing.T) { testLockedRow(t, open(t, shared)) })
	}
}

func testLockedRow(t *testing.T, db *stores.Database) {
	b := setup(t, db)
	reg := ticking("@hourly")
	waybill.Every(reg, "locked", "15 * * * *", tick)
	b.at("01-01T00:30")
	runner := schedule.NewRunner(b.store(reg), b.logger)
	runner.Once(t.Context())
	tx, err := db.SQL().Begin()
	b.must(err)
	defer tx.Rollback()
	_, err = tx.Exec("SELECT 1 FROM " + db.Prefix + "schedule WHERE name = 'locked' FOR UPDATE")
	b.must(err)
	b.at("01-01T01:30")
	runner.Once(t.Context())
	b.fired("01-01T01:00")
	b.log.Want(t, 1, "schedule failed", "schedule=locked", "another transaction locks its row")
	b.must(tx.Rollback())
	runner.Once(t.Context())
	b.fired("01-01T01:00 01-01T01:15")
}
