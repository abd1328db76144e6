package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

func TestIntendedExpiryIsOnlyAHint(t *testing.T) {
	t.Parallel()
	every := func(gap time.Duration) waybill.Limit { return waybill.Limit{Rate: 1, Per: gap} }
	snooze := waybill.Snooze(5 * time.Second)
	for name, c := range map[string]struct {
		flow  *waybill.Flow
		users int
		takes time.Duration
		err   error
		hint  string // empty for an alert
	}{
		"a rate per key":           {flow: &waybill.Flow{PerKey: every(10 * time.Second)}, users: 2, hint: "bridge --namespace waybill limit"},
		"one a minute per key":     {flow: &waybill.Flow{PerKey: every(time.Minute)}, users: 2, hint: "bridge --namespace waybill limit"},
		"a rate and a concurrency": {flow: &waybill.Flow{PerKey: waybill.Limit{Rate: 1, Per: time.Minute, Concurrency: 1}}, users: 2, hint: "bridge --namespace waybill limit"},
		"a rate in order":          {flow: &waybill.Flow{PerKey: every(10 * time.Second), Ordered: true}, users: 2, hint: "bridge --namespace waybill limit"},
		"a snooze":                 {users: 1, err: snooze, hint: "snoozes them"},
		"a long snooze":            {users: 1, err: waybill.Snooze(time.Hour), hint: "snoozes them"},

		"slow runs below a concurrency": {flow: &waybill.Flow{PerKey: waybill.Limit{Concurrency: 1}}, users: 1, takes: 7 * time.Second},
		"too few slots for the keys":    {flow: &waybill.Flow{PerKey: every(10 * time.Second)}, users: 100, takes: 15 * time.Second},
		"too few slots for a slow rate": {flow: &waybill.Flow{PerKey: every(time.Hour)}, users: 1000, takes: 15 * time.Second},
		"too few slots for one key":     {flow: &waybill.Flow{PerKey: every(time.Second)}, users: 1, takes: 15 * time.Second},
		"too few slots for snoozes":     {users: 1, takes: 15 * time.Second, err: snooze},
		"errors below a rate per key":   {flow: &waybill.Flow{PerKey: every(10 * time.Second)}, users: 2, err: errors.New("refused")},
		"the limit for all keys":        {flow: &waybill.Flow{PerKey: every(10 * time.Second), Limit: every(10 * time.Second)}, users: 100},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			m := newMailer(t, stores.SQLite(t))
			if c.flow != nil {
				c.flow.Key = waybill.KeyOf(func(user string) string { return user })
			}
			m.reg.Add(waybill.Receiver{
				Key: "nudge", Event: "nudge", Options: waybill.Options{ExpiresAfter: 12 * time.Second, Flow: c.flow},
				Run: func(context.Context, *waybill.Delivery) error { time.Sleep(c.takes); return c.err },
			})
			m.run(local.New(), 2)
			for i := range 72 {
				m.fire(1, mail("nudge", fmt.Sprint("user", i%c.users)))
				time.Sleep(3 * time.Second)
			}
			report := m.status()
			alerts := slices.ContainsFunc(report.Problems, func(p ops.Problem) bool { return p.Kind == "expiring" })
			hints := advice.Plain(strings.Join(report.Hints, "\n"))
			if isIntended := c.hint != ""; report.OK != isIntended || alerts == isIntended ||
				strings.Contains(hints, "expired") != isIntended || !strings.Contains(hints, c.hint) {
				t.Errorf("the status has the problems %+v and the hints %q", report.Problems, hints)
			}
		})
	}
}

func (m *mailer) wantExpiryAlert() {
	m.Helper()
	if report := m.status(); !slices.ContainsFunc(report.Problems, func(p ops.Problem) bool { return p.Kind == "expiring" }) {
		m.Errorf("the status has the problems %+v and the hints %q", report.Problems, report.Hints)
	}
}

// No user gets a second nudge, so the limit explains nothing.
func TestExpiryBesideAnUnusedKeyLimitAlerts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bubble.Slow(t)
		m := newMailer(t, stores.SQLite(t))
		m.on("nudge", "nudge", 0, waybill.Options{ExpiresAfter: 12 * time.Second, Flow: &waybill.Flow{
			Key: waybill.KeyOf(func(user string) string { return user }), PerKey: waybill.Limit{Rate: 1, Per: time.Hour},
		}})
		m.on("report", "minute", 40*time.Second, waybill.Options{})
		m.on("export", "minute", 40*time.Second, waybill.Options{})
		m.run(local.New(), 2)
		for i := range 78 {
			if i%20 == 0 {
				m.fire(1, mail("minute", ""))
			}
			m.fire(1, mail("nudge", fmt.Sprint("user", i)))
			time.Sleep(3 * time.Second)
		}
		m.wantExpiryAlert()
	})
}

// Each delivery would succeed a second after its first run. Its message starts at once, because it waits in the database.
func TestExpiryLongAfterASnoozeAlerts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bubble.Slow(t)
		m := newMailer(t, stores.SQLite(t))
		started := map[int64]bool{}
		m.reg.Add(waybill.Receiver{
			Key: "export", Event: "export",
			Options: waybill.Options{ExpiresAfter: 30 * time.Second, Flow: &waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}},
			Run: func(_ context.Context, d *waybill.Delivery) error {
				time.Sleep(1600 * time.Millisecond)
				if started[d.ID] {
					return nil
				}
				started[d.ID] = true
				return waybill.Snooze(time.Second)
			},
		})
		m.run(local.New(), 2)
		m.fireEvery(2*time.Second, 270*time.Second, mail("export", ""))
		m.wantExpiryAlert()
	})
}

// A key has one call at a time, which the program hasn't asked for. And a rate counts calls, however many events they have.
func TestExpiryBehindSlowCallsAlerts(t *testing.T) {
	t.Parallel()
	for name, flow := range map[string]*waybill.Flow{
		"no limit":       nil,
		"an unused rate": {Key: waybill.KeyOf(func(reading) string { return "meter" }), PerKey: waybill.Limit{Rate: 1, Per: 3 * time.Second}},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			m := newMailer(t, stores.SQLite(t))
			waybill.Declare[reading](m.reg, "reading")
			slow := func(context.Context, []reading) error { time.Sleep(10 * time.Second); return nil }
			waybill.OnMany(m.reg, "meter", slow, waybill.Options{ExpiresAfter: 20 * time.Second, MaxEvents: 5, Flow: flow})
			m.run(local.New(), 2)
			for range 115 {
				m.fire(2, reading{})
				time.Sleep(2 * time.Second)
			}
			m.wantExpiryAlert()
		})
	}
}
