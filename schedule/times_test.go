package schedule_test

import (
	"testing"
	"time"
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
