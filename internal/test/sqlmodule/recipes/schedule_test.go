//go:build system || soak

package recipes_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// setSchedule creates or changes a schedule. An interval of 0 ends it.
func setSchedule(ctx context.Context, tx *sql.Tx, customer int64, first time.Time, every time.Duration) error {
	if every != 0 && (first.IsZero() || every < time.Minute) {
		return errors.New("a schedule needs its first time, and an interval of at least a minute")
	}
	const change = "UPDATE customer SET report_at = $1, report_every = $2 WHERE id = $3"
	_, err := tx.ExecContext(ctx, change, first.Unix(), int64(every.Seconds()), customer)
	return err
}

type ReportTick struct{ At time.Time }
type ReportDue struct{ Customer, At int64 }

func declareSchedules(reg *waybill.Registry) {
	waybill.Declare[ReportTick](reg, "report.tick")
	waybill.Declare[ReportDue](reg, "report.due") // the report is a receiver of this event
	waybill.Every(reg, "report.tick", "* * * * *", func(at time.Time) ReportTick { return ReportTick{at} })
	waybill.OnTx(reg, "report.schedule", func(ctx context.Context, tx *sql.Tx, tick ReportTick) error {
		rows, err := tx.QueryContext(ctx, `UPDATE customer SET report_at = report_at + report_every
			WHERE report_every > 0 AND report_at <= $1 RETURNING id, report_at - report_every`, tick.At.Unix())
		if err != nil {
			return err
		}
		defer rows.Close()
		var events []any
		for rows.Next() {
			var due ReportDue
			if err := rows.Scan(&due.Customer, &due.At); err != nil {
				return err
			}
			events = append(events, due)
		}
		if err := rows.Err(); err != nil {
			return err
		}
		_, err = store.From(ctx).FireAll(ctx, events...)
		return err
	})
}

func TestScheduleFiresEachTimeOnce(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		needsOtherSQLOnMySQL(t, db)
		var reports seen
		start := time.Now()
		reg := waybill.NewRegistry()
		declareSchedules(reg)
		waybill.On(reg, "report.mail", func(_ context.Context, due ReportDue) error {
			minute := (due.At - start.Unix()) / 60
			reports.add(fmt.Sprintf("%d@%d", due.Customer, minute))
			if minute == 1 {
				return waybill.Permanent(errBroken)
			}
			return nil
		})
		b := setup(t, db, reg)
		db.Exec("CREATE TABLE customer (id bigint, report_at bigint, report_every bigint)")
		db.Exec("INSERT INTO customer (id) VALUES (1), (2), (3)")
		set := func(customer int64, first time.Time, every time.Duration) error {
			tx := must(b.db.BeginTx(t.Context(), nil))
			return errors.Join(setSchedule(t.Context(), tx, customer, first, every), tx.Commit())
		}
		if set(3, time.Time{}, time.Hour) == nil {
			t.Error("no error for a schedule without its first time")
		}
		b.check(set(1, start.Add(time.Minute), time.Minute))
		b.check(set(2, start.Add(2*time.Minute), 2*time.Minute))
		time.Sleep(2*time.Minute + 5*time.Second)
		reports.want(t, "1@1", "1@2", "2@2") // a failed report does not end its schedule

		must(ops.Pause(t.Context(), b.store, store.PauseRequest{Lane: "default", Receiver: "report.schedule", For: 70 * time.Second, Reason: "a test"}))
		time.Sleep(time.Minute)
		b.cancel("report.schedule", waybill.Pending)
		b.check(set(2, time.Time{}, 0))
		time.Sleep(time.Minute)
		reports.want(t, "1@3") // the next tick finds the time of the cancelled one

		b.replay("report.schedule")
		b.replay("report.schedule")
		reports.want(t, "1@4") // it was still due
		time.Sleep(time.Minute)
		reports.want(t, "1@5")
	}, shared)
}
