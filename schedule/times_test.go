package schedule_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/schedule"
)

func TestLastDayAndIntervalsWithAStart(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		save := func() {
			b.set("0 6 L * *", "last")
			b.set("CRON_TZ=Europe/Berlin @every 14d from 2060-01-17 07:00", "fortnight")
			b.set("@every 1m from 2199-12-31 06:00", "distant")
		}
		save()
		b.at("01-03 06:00:00")
		stop := b.start()
		b.after(3 * time.Second)
		b.wantHealthy()
		for _, c := range []struct {
			day  string
			want []string
		}{
			{"01-17", []string{"fortnight 17T06:00"}},
			{"01-30", nil},
			{"01-31", []string{"fortnight 31T06:00", "last 31T06:00"}},
		} {
			stop()
			b.at(c.day + " 06:00:01")
			save() // while the time is due
			stop = b.start()
			b.after(3*time.Second, c.want...)
			save()
		}
		b.contains(b.get("last"), "Next:2060-02-29 06:00:00")
		b.contains(b.get("fortnight"), "Next:2060-02-14 06:00:00")
		b.contains(b.get("distant"), "Next:2199-12-31 06:00:00")
	})
}

func TestOnlyDevelopersGetAdviceForDevelopers(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		tx := b.begin()
		for spec, advice := range map[string]string{
			"@reboot":                  "FireNow",
			"0 6 15W * *":              "receiver",
			"0 6 * * 5L":               "receiver",
			"CRON_TZ=Local @daily":     "machines",
			"CRON_TZ=Mars/Base @daily": "zone files",
		} {
			err := b.setIn(tx, "acme", spec)
			_, preview := waybill.NextTime(spec, time.Now())
			if !errors.Is(err, schedule.ErrInvalid) || strings.Contains(fmt.Sprint(err, preview), advice) {
				b.Errorf("a customer reads %q and %q", err, preview)
			}
			reg := b.registry()
			waybill.Every(reg, "daily", spec, func(at time.Time) reportDue { return reportDue{At: at} })
			b.contains(reg.Err(), advice)
		}
	})
}
