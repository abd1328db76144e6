package cli

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
)

const scheduled = `receivers:
- {key: mail, event: report.due, lane: mail, exec: ['true']}
schedules:
- {name: report, every: 36500d, event: report.due}
- {name: yearly, cron: '@yearly', event: report.due}
`

func TestRelayFiresSchedulesBeforeItEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, flag := range []string{"--once", "--passes=1"} {
			b := setup(t, scheduled)
			shows := func(pattern string, args ...string) {
				t.Helper()
				if got := b.succeeds(args...).out; !regexp.MustCompile(pattern).MatchString(got) {
					t.Errorf("%s, %v:\n%s\nwant %s", flag, args, got, pattern)
				}
			}
			shows(`(?m)^report +@every 876000h +- +- +0 +no relay has started it$`, "schedules")

			reg := waybill.NewRegistry()
			if err := declare.Load(reg, b.receivers); err != nil {
				t.Fatal(err)
			}
			if err := schedule.FireAt(t.Context(), b.openSQLite(reg), slog.Default(), time.Now().AddDate(-3, 0, 0)); err != nil {
				t.Fatal(err)
			}
			shows(`(?m)^yearly .* OVERDUE by \d+ days: no running relay declares it$`, "schedules")
			b.succeeds("relay", flag, "--all-lanes", "--backend", "local:")
			shows(`(?m)\A.*\n.*\bmail\b.*\n\z`, "list", "--status", "succeeded")

			b.receivers = ""
			shows(`\ASCHEDULE +WHEN +LAST \(UTC\) +NEXT \(UTC\) +RELAYS
report +@every 876000h +- +2069-12-07 00:00:00 +0
yearly +@yearly +\d{4}-01-01 00:00:00 +\d{4}-01-01 00:00:00 +0
\z`, "schedules")
			shows(`"name": "report",\s+"spec": "@every 876000h",\s+"next": "2069-12-07T00:00:00Z",\s+"relays": 0`, "schedules", "--json")
		}
	})
}

func TestScheduleErrorsStayText(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	new(app).printSchedules(&out, []ops.Schedule{{Name: "a", Spec: "@daily", OtherSpec: "@hourly", Relays: 2, Error: "panic: \x1b[2J"}})
	if got := out.String(); !strings.Contains(got, `FAILS: panic: \x1b[2J; DIFFERS: some relays have @hourly`) {
		t.Errorf("got %q", got)
	}
}
