//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"fmt"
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

func declareReports(reg *waybill.Registry) {
	waybill.Declare[ReportDue](reg, "report.due")
	waybill.EveryKey(reg, "report", func(customer string, at time.Time) (ReportDue, error) {
		return ReportDue{customer, at}, nil
	})
}

func saveSettings(ctx context.Context, st *postgres.Store, tx pgx.Tx, customer, cron, zone string) error {
	if cron == "" {
		return schedule.Delete(ctx, st, tx, "report", customer)
	}
	if !strings.HasPrefix(cron, "@every") { // an interval can't have a zone
		cron = "CRON_TZ=" + zone + " " + cron
	}
	return schedule.Set(ctx, st, tx, "report", customer, cron)
}

func moveSchedules(ctx context.Context, st *postgres.Store, pool *pgxpool.Pool, customers []string) (failed error) {
	for _, customer := range customers {
		err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			var cron, zone string // the lock keeps this from overwriting a newer edit
			row := tx.QueryRow(ctx, `SELECT cron, zone FROM settings WHERE customer = $1 FOR UPDATE`, customer)
			if err := row.Scan(&cron, &zone); err != nil {
				return err
			}
			return saveSettings(ctx, st, tx, customer, cron, zone)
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

func declareDigests(reg *waybill.Registry, outbox *waybillasynq.Outbox) {
	waybill.EveryKey(reg, "digest", func(user string, _ time.Time) (waybill.Envelope, error) {
		return outbox.Event(asynq.NewTask("digest", []byte(user)), asynq.MaxRetry(3))
	})
}

func saveDigestTime(ctx context.Context, st *postgres.Store, tx pgx.Tx, user, cronspec string) error {
	return schedule.Set(ctx, st, tx, "digest", user, cronspec)
}

func TestExamplesOfCustomerSchedules(t *testing.T) {
	t.Parallel()
	for _, heading := range []string{"# A schedule", "## Move existing"} {
		checkExample(t, "customer_schedules_system_test.go", "customer-schedules.md", heading)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, pool, reg := t.Context(), services.Pool(t, services.Postgres(t)), waybill.NewRegistry()
	declareReports(reg)
	var reportsSent []time.Time
	waybill.On(reg, "report.mail", func(ctx context.Context, due ReportDue) error { return mailReport(ctx, pool, due, &reportsSent) })
	_, err := postgres.Migrate(ctx, pool)
	must(err)
	st, err := postgres.Open(ctx, pool, reg)
	must(err)
	waybilltest.Use(t, st)
	_, err = pool.Exec(ctx, `CREATE TABLE settings (customer, cron, zone) AS VALUES ('acme', '0 6 * * *', 'Asia/Tokyo'),
		('gone', '@every 24h', 'UTC'), ('off', '', 'UTC'), ('typo', '0 6 * * *', 'Asia/Tokio')`)
	must(err)
	for range 2 {
		err := moveSchedules(ctx, st, pool, []string{"typo", "acme", "gone", "off"})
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

// The customer is gone, and their report runs while the transaction of their new signup is still open.
func TestCustomerWhoSignsUpAgainGetsReports(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, pool, reg := t.Context(), services.Pool(t, services.Migrated(t)), waybill.NewRegistry()
		declareReports(reg)
		var sent []time.Time
		waybill.On(reg, "report.mail", func(ctx context.Context, due ReportDue) error { return mailReport(ctx, pool, due, &sent) })
		st, err := postgres.Open(ctx, pool, reg)
		noError(t, err)
		waybilltest.Use(t, st)
		_, err = pool.Exec(ctx, `CREATE TABLE settings (customer text)`)
		noError(t, err)
		noError(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return saveSettings(ctx, st, tx, "acme", "0 6 * * *", "UTC") }))
		_, err = st.FireNow(ctx, ReportDue{Customer: "acme"})
		noError(t, err)

		signup, err := pool.Begin(ctx)
		noError(t, err)
		_, err = signup.Exec(ctx, `INSERT INTO settings VALUES ('acme')`)
		noError(t, errors.Join(err, saveSettings(ctx, st, signup, "acme", "0 9 * * *", "UTC")))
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

func TestExampleOfAPeriodicTaskManager(t *testing.T) {
	t.Parallel()
	checkExample(t, "customer_schedules_system_test.go", "asynq-outbox.md", "## Periodic tasks")
	reg := waybill.NewRegistry()
	st, tx := waybilltest.Postgres(t, services.Pool(t, services.Postgres(t)), reg)
	outbox, err := waybillasynq.NewOutbox(st, asynqtest.Redis(t), asynq.Config{})
	if err != nil {
		t.Fatal(err)
	}
	declareDigests(reg, outbox)
	var digests []string
	asynqtest.Serve(t, outbox, asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		digests = append(digests, string(task.Payload()))
		return nil
	}))
	if err := saveDigestTime(t.Context(), st, tx, "ann", "@every 24h"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		waybilltest.Advance(t, st, 24*time.Hour)
		waybilltest.Deliver(t, st)
	}
	if fmt.Sprint(digests) != "[ann ann]" {
		t.Errorf("tasks ran for %q", digests)
	}
}
