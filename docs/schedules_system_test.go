//go:build system || soak

package docs_test

import (
	"context"
	"database/sql"
	"slices"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func schedulesExample(sendReport func(context.Context, time.Time) error) *waybill.Registry {
	type ReportDue struct{ Day time.Time }

	reg := waybill.NewRegistry()
	waybill.Declare[ReportDue](reg, "report.due")
	waybill.Every(reg, "report.daily", "CRON_TZ=Europe/Berlin 0 6 * * *", func(at time.Time) ReportDue {
		return ReportDue{Day: at}
	})
	waybill.On(reg, "report.mail", func(ctx context.Context, due ReportDue) error {
		return sendReport(ctx, due.Day)
	})
	return reg
}

func TestExampleOfSchedules(t *testing.T) {
	t.Parallel()
	checkExample(t, "schedules_system_test.go", "later-and-periodic.md", "## Fire events on a schedule")
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	var sent []string
	st := waybilltest.SQLite(t, schedulesExample(func(_ context.Context, day time.Time) error {
		sent = append(sent, day.In(berlin).Format(time.TimeOnly))
		return nil
	}))
	waybilltest.Advance(t, st, 48*time.Hour)
	if waybilltest.Deliver(t, st); len(sent) != 1 || sent[0] != "06:00:00" {
		t.Errorf("sent reports for %v, want one for 06:00", sent)
	}
}

type ReportDue struct {
	Customer, Version int64
	At                time.Time
	Every             time.Duration
}

// setSchedule creates or changes a schedule. With Every 0 it ends the schedule.
func setSchedule(ctx context.Context, st store.Store, tx *sql.Tx, next ReportDue) error {
	const change = "UPDATE customer SET schedule_version = schedule_version + 1 WHERE id = $1 RETURNING schedule_version"
	err := tx.QueryRowContext(ctx, change, next.Customer).Scan(&next.Version)
	if err == nil && next.Every > 0 {
		_, err = st.Fire(ctx, waybill.FromSQL(tx), waybill.Envelope{Event: next, DueAt: next.At})
	}
	return err
}

type ReportWanted struct{ Customer int64 }

func declareSchedules(reg *waybill.Registry) {
	waybill.Declare[ReportDue](reg, "report.due")
	waybill.Declare[ReportWanted](reg, "report.wanted") // the report is a receiver of this event
	waybill.OnTx(reg, "report.schedule", func(ctx context.Context, tx *sql.Tx, due ReportDue) error {
		const isCurrent = "SELECT EXISTS (SELECT 1 FROM customer WHERE id = $1 AND schedule_version = $2)"
		var current bool
		if err := tx.QueryRowContext(ctx, isCurrent, due.Customer, due.Version).Scan(&current); err != nil || !current {
			return err
		}
		next := due
		next.At = due.At.Add(due.Every)
		_, err := store.From(ctx).FireAll(ctx, ReportWanted{due.Customer}, waybill.Envelope{Event: next, DueAt: next.At})
		return err
	})
}

func TestScheduleForEachCustomer(t *testing.T) {
	t.Parallel()
	checkExample(t, "schedules_system_test.go", "recipes.md", "## A schedule for each customer")
	var reports []int64
	reg := waybill.NewRegistry()
	declareSchedules(reg)
	waybill.On(reg, "report.mail", func(_ context.Context, wanted ReportWanted) error {
		reports = append(reports, wanted.Customer)
		return nil
	})
	st := waybilltest.SQLite(t, reg)
	const create = "CREATE TABLE customer (id integer, schedule_version integer DEFAULT 0); INSERT INTO customer (id) VALUES (1), (2)"
	if _, err := st.DB().Exec(create); err != nil {
		t.Fatal(err)
	}
	set := func(customer int64, every time.Duration) {
		err := st.Transaction(t.Context(), "*sql.Tx", func(ctx context.Context, tx any, in store.Store) error {
			now, _ := in.Now(ctx)
			return setSchedule(ctx, in, tx.(*sql.Tx), ReportDue{Customer: customer, At: now.Add(every), Every: every})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(want ...int64) {
		t.Helper()
		reports = nil
		waybilltest.Advance(t, st, 6*time.Hour+time.Minute)
		if waybilltest.Deliver(t, st); !slices.Equal(slices.Sorted(slices.Values(reports)), want) {
			t.Errorf("in six hours, the customers %v got a report, want %v", reports, want)
		}
	}
	set(1, 2*time.Hour)
	set(2, 6*time.Hour)
	expect(1, 1, 1, 2)
	set(1, 3*time.Hour)
	set(2, 0)
	expect(1, 1)
}
