package declare_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

func TestSchedules(t *testing.T) {
	t.Parallel()
	reg, err := load(t, `x-shop: &shop {shop: berlin}
schedules:
  - {name: report.daily, cron: "CRON_TZ=UTC 0 6 * * *", event: report.due}
  - name: sync
    every: 1d
    event: sync.due
    version: 2
    payload:
      z: [1.50, -12345678901234567890, True, ~, '007', 2027-01-01, {}, []]
      <<: *shop
`)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range reg.Schedules() {
		event := s.Event(time.Date(2027, 1, 1, 6, 0, 0, 0, time.UTC)).(waybill.Event)
		got = append(got, fmt.Sprintf("%s, %s, %s %d %s", s.Name, s.Spec, event.Name, event.Version, event.Payload))
	}
	want := []string{
		`report.daily, CRON_TZ=UTC 0 6 * * *, report.due 0 {"schedule":"report.daily","at":"2027-01-01T06:00:00Z"}`,
		`sync, @every 24h, sync.due 2 {"z":[1.50,-12345678901234567890,true,null,"007","2027-01-01",{},[]],"shop":"berlin"}`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("schedules (-want +got):\n%s", diff)
	}
}

func TestCronLineWithTwoMeaningsWarns(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "r.yaml")
	err := os.WriteFile(path, []byte(`schedules:
  - {name: odd, event: x, cron: 0 0 */2 * 1}
  - {name: both, event: x, cron: 0 0 */2 * 1&}
  - {name: weekly, event: x, cron: 47 6 * * 7}
`), 0o600)
	logger, log := logtest.New()
	if err == nil {
		err = declare.LoadWith(waybill.NewRegistry("shop"), path, declare.Options{Logger: logger})
	}
	if err != nil {
		t.Fatal(err)
	}
	log.Want(t, 1, "level=WARN")
	log.Want(t, 1, "line=2", "'0 0 1-31/2 * 1'", "'0 0 */2 * 1&'")
}

func TestLastDayAndIntervalWithAStart(t *testing.T) {
	t.Parallel()
	for _, spec := range []string{"0 9 L * *", "CRON_TZ=Europe/Berlin @every 14d from 2027-01-08 09:00"} {
		reg, err := load(t, fmt.Sprintf("schedules: [{name: report, event: report.due, cron: %q}]", spec))
		if err != nil || reg.Schedules()[0].Spec != spec {
			t.Errorf("%s: %v", spec, err)
		}
	}
}

func TestMistakesOfSchedules(t *testing.T) {
	t.Parallel()
	reg, err := load(t, `schedules:
  - name: a
    cron: 0 0 30 2 *
    event: report.*
  - name: a
    every: 500ms
    event: ' x'
    paylod: 1
  - event: x
    cron: '@daily'
    every: 1h
    version: 3000000000
  - name: ' b'
    payload:
      size: 0x1F
      size: 2
  - daily
  - {name: c, event: x, cron: CRON_TZ=Local @daily}
  - {name: good, event: x, every: 1h}
  - {name: good, event: x, every: 1h}
  - {name: d, event: ' x', every: 1h}
  - {name: e, event: x, every: 1h, version: 3000000000}
  - {name: ' f', event: x, every: 1h}
`)
	want := `r.yaml:3: schedule "a": cron: this date never occurs: correct the day or the month
r.yaml:4: schedule "a": event: this is a pattern: name one event
r.yaml:6: schedule "a": every: an interval of 500ms is not allowed: use whole seconds, and at least 1s
r.yaml:8: schedule "a": paylod: unknown field: use one of name, cron, every, event, version, payload
r.yaml:9: schedule 3: name: this field is missing: name the schedule
r.yaml:11: schedule 3: every: a schedule has cron or every: remove one of them
r.yaml:13: schedule " b": cron: this field is missing: give a line such as '0 6 * * *', or an interval in every
r.yaml:13: schedule " b": event: this field is missing: name the event that the schedule fires
r.yaml:15: schedule " b": payload: 0x1F is not a JSON number: write it as one, or put it into quotes
r.yaml:16: schedule " b": payload.size: line 15 has the same field: remove one
r.yaml:17: schedule 5: this has no fields: write each as name: value
r.yaml:18: schedule "c": cron: name the time zone, as in CRON_TZ=Europe/Berlin
r.yaml:20: schedule "good": the name is used twice: every schedule needs its own
r.yaml:21: schedule "d": event: the event name " x" begins or ends with white space
r.yaml:22: schedule "e": event: version 3000000000 is not between 1 and 2147483647
r.yaml:23: schedule " f": the name " f" begins or ends with white space`
	if diff := cmp.Diff(want, fmt.Sprint(err)); diff != "" {
		t.Errorf("mistakes (-want +got):\n%s", diff)
	}
	if len(reg.Schedules()) > 0 {
		t.Error("a file with mistakes has added a schedule")
	}
}

func TestScheduleWithoutTheKeyOfAReceiverIsRefused(t *testing.T) {
	t.Parallel()
	_, err := load(t, `receivers:
  - {key: crm, event: sync.*, http: 'http://crm.example', flow: {by: shop, ordered: true}}
schedules:
  - {name: good, every: 1h, event: sync.due, payload: {shop: berlin}}
  - {name: plain, every: 1h, event: sync.due}
  - {name: list, every: 1h, event: sync.due, payload: {shop: [a]}}
`)
	want := `r.yaml:5: schedule "plain": event: targets of receiver crm: find the event's key: the payload has no value at shop, and the receiver is ordered: give the event its key
r.yaml:6: schedule "list": event: targets of receiver crm: find the event's key: the payload has an object or a list at shop: a key is text, a number or a boolean`
	if diff := cmp.Diff(want, fmt.Sprint(err)); diff != "" {
		t.Errorf("error (-want +got):\n%s", diff)
	}
}
