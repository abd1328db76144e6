package schedule_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store/sqlite"
)

func Example() {
	type ReportDue struct{ Customer string }
	ctx := context.Background()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[ReportDue](reg, "report.due")
	waybill.EveryKey(reg, "report", func(customer string, _ time.Time) (ReportDue, error) {
		return ReportDue{customer}, nil
	})
	st, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer st.Close()

	// Set the times in the transaction that saves the customer's settings.
	tx, err := st.DB().BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Rollback()
	if err := schedule.Set(ctx, st, waybill.FromSQL(tx), "report", "acme", "0 6 * * mon"); err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}

	// From now on, bridge.Run fires ReportDue{"acme"} at those times.
	times, err := schedule.Get(ctx, st, "report", "acme")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(times.Next.Format("Monday 15:04"))
	// Output: Monday 06:00
}
