//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

type ReportDue struct {
	Customer string
	At       time.Time
}

func declareReportEvents(reg *waybill.Registry) {
	waybill.Declare[ReportDue](reg, "report.due")
	waybill.EveryKey(reg, "report", func(customer string, at time.Time) (ReportDue, error) {
		return ReportDue{customer, at}, nil
	})
}

func declareReports(reg *waybill.Registry, outbox *waybillasynq.Outbox) {
	waybill.EveryKey(reg, "report", func(customer string, _ time.Time) (waybill.Envelope, error) {
		return outbox.Event(asynq.NewTask("report:send", []byte(customer)), asynq.MaxRetry(3))
	})
}

func saveSettings(ctx context.Context, st *postgres.Store, customer, cron, zone string) error {
	if cron == "" {
		return schedule.Delete(ctx, st, waybill.TxFrom(ctx), "report", customer)
	}
	if !strings.Contains(cron, "@every") || strings.Contains(cron, "from") { // only an interval with a start has a zone
		cron = "CRON_TZ=" + zone + " " + cron
	}
	return schedule.Set(ctx, st, waybill.TxFrom(ctx), "report", customer, cron)
}

// repeatCron takes the date and time that the customer has entered for the first report.
func repeatCron(repeat string, first time.Time) (string, error) {
	from := " from " + first.Format("2006-01-02 15:04")
	switch repeat {
	case "daily":
		return "@every 1d" + from, nil
	case "weekly":
		return "@every 7d" + from, nil
	case "every second week":
		return "@every 14d" + from, nil
	case "last day of the month": // it begins this month, because a cron expression doesn't have a start
		return fmt.Sprintf("%d %d L * *", first.Minute(), first.Hour()), nil
	}
	return "", fmt.Errorf("%q is not one of the choices", repeat)
}

func nightlyCron(customer string) string {
	minutes := crc32.ChecksumIEEE([]byte(customer)) % 180
	return fmt.Sprintf("@every 1d from 2020-01-01 %02d:%02d", 3+minutes/60, minutes%60)
}

func moveSchedules(ctx context.Context, db *postgres.DB, st *postgres.Store, customers []string) (failed error) {
	for _, customer := range customers {
		err := db.InTx(ctx, func(ctx context.Context) error {
			var cron, zone string // the lock keeps this from overwriting a newer edit
			row := db.QueryRow(ctx, `SELECT cron, zone FROM settings WHERE customer = $1 FOR UPDATE`, customer)
			if err := row.Scan(&cron, &zone); err != nil {
				return err
			}
			return saveSettings(ctx, st, customer, cron, zone)
		})
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("customer %s: %w", customer, err))
		}
	}
	return failed
}

// mailReport follows the page's advice for a customer who is gone.
func mailReport(ctx context.Context, pool *pgxpool.Pool, due ReportDue, sent *[]time.Time) error {
	err := pool.QueryRow(ctx, `SELECT FROM settings WHERE customer = $1`, due.Customer).Scan()
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err == nil {
		*sent = append(*sent, due.At)
	}
	return err
}

func TestExamplesOfCustomerSchedules(t *testing.T) {
	t.Parallel()
	for _, heading := range []string{"# A schedule", "## Build a", "## Spread", "## Move existing"} {
		checkExample(t, "customer_schedules_system_test.go", "customer-schedules.md", heading)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, pool, reg := t.Context(), services.Pool(t, services.Postgres(t)), waybill.NewRegistry("shop")
	declareReportEvents(reg)
	var reportsSent []time.Time
	waybill.On(reg, "report.mail", func(ctx context.Context, due ReportDue) error { return mailReport(ctx, pool, due, &reportsSent) })
	_, err := postgres.Migrate(ctx, pool)
	must(err)
	st, err := postgres.Open(ctx, pool, reg)
	must(err)
	waybilltest.Use(t, st)
	_, err = pool.Exec(ctx, `CREATE TABLE settings (customer, cron, zone) AS VALUES ('acme', '0 6 * * *', 'Asia/Tokyo'),
		('gone', ' @every 24h', 'UTC'), ('off', '', 'UTC'), ('typo', '0 6 * * *', 'Asia/Tokio')`)
	must(err)
	for range 2 {
		err := moveSchedules(ctx, postgres.NewDB(pool), st, []string{"typo", "acme", "gone", "off"})
		if !errors.Is(err, schedule.ErrInvalid) || strings.Count(err.Error(), "customer ") != 1 {
			t.Errorf("the move returns %v, want only the typo", err)
		}
	}
	_, err = pool.Exec(ctx, `DELETE FROM settings WHERE customer = 'gone'`)
	must(err)

	for range 2 {
		waybilltest.Advance(t, st, 24*time.Hour)
		if got := waybilltest.Deliver(t, st); got != (waybilltest.Delivered{Succeeded: 2}) {
			t.Errorf("delivered %+v, want 2", got)
		}
	}
	if len(reportsSent) != 2 || reportsSent[0].Hour() != 21 {
		t.Errorf("sent reports for %v, want two for 06:00 in Tokyo", reportsSent)
	}
}

// The customers save their form again twice a day. Berlin's clocks change on 28 March.
func TestExampleOfARepeatForm(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, pool, reg := t.Context(), services.Pool(t, services.Migrated(t)), waybill.NewRegistry("shop")
		declareReportEvents(reg)
		sent := map[string][]string{}
		waybill.On(reg, "report.mail", func(_ context.Context, due ReportDue) error {
			sent[due.Customer] = append(sent[due.Customer], due.At.Format("01-02T15"))
			return nil
		})
		st, err := postgres.Open(ctx, pool, reg)
		noError(t, err)
		waybilltest.Use(t, st)
		first := time.Date(2060, 3, 19, 9, 0, 0, 0, time.UTC)
		waybilltest.Advance(t, st, time.Until(first.Add(-3*24*time.Hour-2*time.Hour)))
		for range 36 {
			for _, repeat := range []string{"daily", "weekly", "every second week", "last day of the month"} {
				cron, err := repeatCron(repeat, first)
				noError(t, err)
				cron = strings.Replace(cron, "7d from ", "7d from", 1) // a typo that Waybill accepts must keep its zone
				noError(t, postgres.NewDB(pool).InTx(ctx, func(ctx context.Context) error { return saveSettings(ctx, st, repeat, cron, "Europe/Berlin") }))
			}
			waybilltest.Advance(t, st, 12*time.Hour)
			waybilltest.Deliver(t, st)
		}
		for repeat, want := range map[string]string{
			"weekly": "[03-19T08 03-26T08 04-02T07]", "every second week": "[03-19T08 04-02T07]", "last day of the month": "[03-31T07]",
		} {
			if got := fmt.Sprint(sent[repeat]); got != want {
				t.Errorf("%s: sent %s, want %s", repeat, got, want)
			}
		}
		if got := sent["daily"]; len(got) != 16 || got[0] != "03-19T08" || got[15] != "04-03T07" {
			t.Errorf("daily: sent %s", got)
		}
	})
}

func TestExampleOfNightlyWork(t *testing.T) {
	t.Parallel()
	perMinute := map[time.Time]int{}
	for i := range 9_000 {
		at, err := waybill.NextTime(nightlyCron(fmt.Sprint("customer-", i)), time.Date(2027, 1, 8, 0, 0, 0, 0, time.UTC))
		noError(t, err)
		if perMinute[at]++; at.Hour() < 3 || at.Hour() > 5 || perMinute[at] > 100 {
			t.Fatalf("%d customers are due at %s", perMinute[at], at)
		}
	}
}

// The customer is gone, and their report runs while the transaction of their new signup is still open.
func TestCustomerWhoSignsUpAgainGetsReports(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, pool, reg := t.Context(), services.Pool(t, services.Migrated(t)), waybill.NewRegistry("shop")
		declareReportEvents(reg)
		var sent []time.Time
		waybill.On(reg, "report.mail", func(ctx context.Context, due ReportDue) error { return mailReport(ctx, pool, due, &sent) })
		st, err := postgres.Open(ctx, pool, reg)
		noError(t, err)
		waybilltest.Use(t, st)
		_, err = pool.Exec(ctx, `CREATE TABLE settings (customer text)`)
		noError(t, err)
		noError(t, postgres.NewDB(pool).InTx(ctx, func(ctx context.Context) error { return saveSettings(ctx, st, "acme", "0 6 * * *", "UTC") }))
		_, err = st.FireNow(ctx, ReportDue{Customer: "acme"})
		noError(t, err)

		signup, err := pool.Begin(ctx)
		noError(t, err)
		_, err = signup.Exec(ctx, `INSERT INTO settings VALUES ('acme')`)
		noError(t, errors.Join(err, saveSettings(waybill.WithTx(ctx, signup), st, "acme", "0 9 * * *", "UTC")))
		committed := make(chan error, 1)
		time.AfterFunc(time.Second, func() { committed <- signup.Commit(ctx) })
		waybilltest.Deliver(t, st)
		noError(t, <-committed)

		waybilltest.Advance(t, st, 24*time.Hour)
		if waybilltest.Deliver(t, st); len(sent) != 1 || sent[0].Hour() != 9 {
			t.Errorf("sent reports for %v, want one for 09:00", sent)
		}
	})
}

func TestExamplesOfPeriodicTasks(t *testing.T) {
	t.Parallel()
	checkExample(t, "customer_schedules_system_test.go", "asynq-outbox.md", "## Periodic tasks")
	reg := waybill.NewRegistry("shop")
	st, tx := waybilltest.Postgres(t, services.Pool(t, services.Postgres(t)), reg)
	outbox, outboxErr := waybillasynq.NewOutbox(st, asynqtest.Redis(t), asynq.Config{})
	noError(t, outboxErr)
	declareReports(reg, outbox)
	task := asynq.NewTask("sessions:clean", nil)
	err := outbox.Every("cleanup", "0 3 * * *", task) // instead of scheduler.Register("0 3 * * *", task)
	noError(t, err)
	ran := map[string]int{}
	asynqtest.Serve(t, outbox, asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		ran[fmt.Sprintf("%s(%s)", task.Type(), task.Payload())]++
		return nil
	}))
	noError(t, saveSettings(waybill.WithTx(t.Context(), tx), st, "ann", "0 6 * * *", "Asia/Tokyo"))

	for range 2 {
		waybilltest.Advance(t, st, 24*time.Hour)
		waybilltest.Deliver(t, st)
	}
	if got, want := fmt.Sprint(ran), "map[report:send(ann):2 sessions:clean():2]"; got != want {
		t.Errorf("ran %s, want %s", got, want)
	}
}
