package waybill_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

type reportDue struct{ At time.Time }

func TestEveryRefusesMistakes(t *testing.T) {
	t.Parallel()
	due := func(at time.Time) *reportDue { return &reportDue{at} }
	for want, declare := range map[string]func(*waybill.Registry){
		`schedule "": the name is empty`:                     func(reg *waybill.Registry) { waybill.Every(reg, "", "@daily", due) },
		`schedule "first": the name is used twice`:           func(reg *waybill.Registry) { waybill.Every(reg, "first", "@daily", due) },
		`schedule "a": "0 0 30 2 *": this date never occurs`: func(reg *waybill.Registry) { waybill.Every(reg, "a", "0 0 30 2 *", due) },
		`schedule "a": the function is nil`:                  func(reg *waybill.Registry) { waybill.Every[reportDue](reg, "a", "@daily", nil) },
		`schedule "a": int64 is not a declared event`:        func(reg *waybill.Registry) { waybill.Every(reg, "a", "@daily", time.Time.Unix) },
	} {
		reg := waybill.NewRegistry()
		waybill.Declare[reportDue](reg, "report.due")
		waybill.Every(reg, "first", "@every 60m", due)
		declare(reg)
		if got := fmt.Sprint(reg.Err()); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
		if got := reg.Schedules(); len(got) != 1 || got[0].Spec != "@every 1h" {
			t.Errorf("%s: the schedules are %+v", want, got)
		}
	}
}
