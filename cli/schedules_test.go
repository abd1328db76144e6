package cli

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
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

			reg := waybill.NewRegistry("shop")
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

func TestKeysOfASchedule(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, scheduled)
		const odd = "o'brien\x1b[2J"
		reg := waybill.NewRegistry("shop")
		waybill.EveryKey(reg, "scan", func(key string, _ time.Time) (waybill.Event, error) {
			if key == odd {
				return waybill.Event{}, errors.New("no plan for " + key)
			}
			return waybill.Event{Name: "scan.due", Payload: []byte("{}")}, nil
		})
		reg.Add(waybill.Receiver{Key: "scan.run", Event: "scan.due", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := b.openSQLite(reg)
		for _, key := range []string{"acme", odd} {
			change := schedule.KeyChange{Schedule: "scan", Key: key, Spec: "@daily", Now: time.Now().Add(-time.Hour)}
			if err := st.Transaction(t.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
				return schedule.SetKey(ctx, st, port.TxOf(tx), change)
			}); err != nil {
				t.Fatal(err)
			}
		}
		if err := schedule.FireKeysAt(t.Context(), st, slog.New(slog.DiscardHandler), time.Now()); err == nil {
			t.Fatal("no key has failed")
		}
		b.receivers = ""
		for pattern, args := range map[string][]string{
			`(?m)^scan +2 keys +2060-01-01 00:00:00 +2060-01-01 00:00:00 +0 +"no running relay declares it; FAILS for 1 key, starting with o'brien\\x1b\[2J: no plan`: nil,
			`(?m)^scan +@daily +2060-01-01 00:00:00 +2060-01-02 00:00:00\n\z`:                                                                                         {"--key", "acme"},
			`(?m)^scan FAILS: "no plan for o'brien\\x1b\[2J"$`:                                                                                                        {"--key", odd},
			`\Ano schedule has this key\n\z`:                                                                                                                          {"--key", "nobody"},
			`(?m)^acme +@daily +2060-01-01 00:00:00 +2060-01-02 00:00:00\n"o'brien\\x1b\[2J" +@daily +- `:                                                             {"keys", "scan"},
			`\AKEY .*\n"o'brien.*\n\n"o'brien\\x1b\[2J" FAILS: "no plan`:                                                                                              {"keys", "scan", "--only", "failing"},
			`\Ano keys were found\n\z`:                               {"keys", "scan", "--only", "overdue"},
			`\A\[\s+{\s+"schedule": "scan",\s+"key": "acme",[^{]+\z`: {"keys", "scan", "--after", "-x", "--limit", "1", "--json"},
			`\A\[\]\n\z`: {"--key", "nobody", "--json"},
			`"keys": {\s+"count": 2,\s+"overdue": 0,\s+"failing": 1,`: {"--json"},
		} {
			if got := b.succeeds(append([]string{"schedules"}, args...)...).out; !regexp.MustCompile(pattern).MatchString(got) {
				t.Errorf("%q:\n%s\nwant %s", args, got, pattern)
			}
		}
		var keys []ops.ScheduleKey
		if err := json.Unmarshal([]byte(b.succeeds("schedules", "--key", "acme", "--json").out), &keys); err != nil {
			t.Fatal(err)
		}
		last := keys[slices.IndexFunc(keys, func(k ops.ScheduleKey) bool { return k.Schedule == "scan" })]
		b.prints("scan.run", "list", "--correlation-id", last.LastCorrelationID)
	})
}

// setKey gives a key daily times, as another program would.
func (b *testBundle) setKey(name, key string) {
	b.t.Helper()
	reg := waybill.NewRegistry("shop")
	waybill.EveryKey(reg, name, func(string, time.Time) (waybill.Event, error) { return waybill.Event{}, nil })
	st := b.openSQLite(reg)
	if err := st.Transaction(b.t.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
		return schedule.SetKey(ctx, st, port.TxOf(tx), schedule.KeyChange{Schedule: name, Key: key, Spec: "@daily"})
	}); err != nil {
		b.t.Fatal(err)
	}
}
