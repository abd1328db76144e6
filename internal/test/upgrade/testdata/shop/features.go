package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store/postgres"
)

type reminderDue struct {
	Order string
	At    time.Time
}

// stockOptions makes the reminders share a rate with the stock.
func stockOptions() (options waybill.Options) {
	if hasFeatures {
		options.Flow = &waybill.Flow{SharedRate: "warehouse", Limit: waybill.Limit{Rate: 200}}
	}
	return options
}

// Each order gets a schedule, which its first reminder ends.
func declareReminders(reg *waybill.Registry, st *postgres.Store) {
	waybill.Declare[reminderDue](reg, "reminder.due")
	waybill.EveryKey(reg, "reminder", func(order string, at time.Time) (reminderDue, error) { return reminderDue{order, at}, nil })
	waybill.OnTx(reg, "remind", func(ctx context.Context, tx pgx.Tx, due reminderDue) error {
		if _, err := tx.Exec(ctx, "INSERT INTO reminders VALUES ($1, $2)", due.Order, due.At); err != nil {
			return err
		}
		return schedule.Delete(ctx, st, tx, "reminder", due.Order)
	}, stockOptions())
}

func scheduleReminder(ctx context.Context, st *postgres.Store, tx pgx.Tx, id int64) {
	must(0, schedule.Set(ctx, st, tx, "reminder", fmt.Sprint(id), "* * * * *"))
	must(tx.Exec(ctx, "UPDATE orders SET has_schedule = true WHERE id = $1", id))
}
