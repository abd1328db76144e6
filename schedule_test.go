package waybill_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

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
		reg := waybill.NewRegistry("shop")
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

func TestNextTime(t *testing.T) {
	t.Parallel()
	const berlin = "CRON_TZ=Europe/Berlin "
	for _, c := range []struct{ name, spec, after, want string }{
		{"the clocks go forward", berlin + "0 6 * * *", "2027-03-27T06:00:00+01:00", "2027-03-28T04:00:00Z"},
		{"the clocks go back", berlin + "0 6 * * *", "2027-10-30T06:00:00+02:00", "2027-10-31T05:00:00Z"},
		{"a skipped time", berlin + "30 2 * * *", "2027-03-27T02:30:00+01:00", "2027-03-28T01:00:00Z"},
		{"a repeated time", berlin + "30 2 * * *", "2027-10-31T02:30:00+02:00", "2027-11-01T01:30:00Z"},
		{"UTC without a zone", "0 6 * * *", "2027-01-01T05:00:00+02:00", "2027-01-01T06:00:00Z"},
		{"just before", "0 6 * * *", "2027-01-01T05:59:59.999Z", "2027-01-01T06:00:00Z"},
		{"an interval", "@every 15m", "2027-01-01T06:07:00Z", "2027-01-01T06:15:00Z"},
	} {
		after, err := time.Parse(time.RFC3339, c.after)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := waybill.NextTime(c.spec, after); err != nil || got.Format(time.RFC3339Nano) != c.want {
			t.Errorf("%s: got %s, %v, want %s", c.name, got, err, c.want)
		}
	}
}

func TestNextTimeRefusesMistakes(t *testing.T) {
	t.Parallel()
	for _, spec := range []string{"", "0 6 * *", "0 0 30 2 *", "CRON_TZ=Europe/Berlin", "CRON_TZ=Europe/Atlantis 0 6 * * *", "@every 0s"} {
		got, err := waybill.NextTime(spec, time.Unix(0, 0))
		if want := fmt.Sprintf("cron expression %q: ", spec); !got.IsZero() || !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("got %s, %v, want an error that begins with %s", got, err, want)
		}
	}
}

func TestEveryKeyRefusesMistakes(t *testing.T) {
	t.Parallel()
	event := func(string, time.Time) (waybill.Event, error) { return waybill.Event{}, nil }
	plain := func(time.Time) waybill.Event { return waybill.Event{} }
	for _, c := range []struct {
		declare func(*waybill.Registry)
		want    string
	}{
		{func(reg *waybill.Registry) { waybill.EveryKey(reg, "", event) }, "the name is empty"},
		{func(reg *waybill.Registry) { waybill.EveryKey[waybill.Event](reg, "a", nil) }, "the function is nil"},
		{func(reg *waybill.Registry) {
			waybill.EveryKey(reg, "a", func(string, time.Time) (int, error) { return 0, nil })
		}, "int is not a declared event"},
		{func(reg *waybill.Registry) { waybill.EveryKey(reg, "keyed", event) }, "used twice"},
		{func(reg *waybill.Registry) { waybill.EveryKey(reg, "plain", event) }, "used twice"},
		{func(reg *waybill.Registry) { waybill.Every(reg, "keyed", "@daily", plain) }, "used twice"},
	} {
		reg := waybill.NewRegistry("shop")
		waybill.Every(reg, "plain", "@daily", plain)
		waybill.EveryKey(reg, "keyed", event)
		if c.declare(reg); reg.Err() == nil || !strings.Contains(reg.Err().Error(), c.want) {
			t.Errorf("got %v, want %q", reg.Err(), c.want)
		}
	}
}
