//go:build system || soak

package manual_test

import (
	"context"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/waybilltest"
)

func schedulesExample(sendReport func(context.Context, time.Time) error) *waybill.Registry {
	type ReportDue struct{ Day time.Time }

	reg := waybill.NewRegistry("shop")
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
