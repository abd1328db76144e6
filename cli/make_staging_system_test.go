//go:build system || soak

package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAStagingCopyDeliversNothingOfTheOriginal(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		b, ctx := setupLeaving(t, db), t.Context()
		b.leaveWork()
		st := db.Open(leavingProgram(nil))
		_, err := st.FireAll(ctx, leavingOrder{}, leavingOrder{}, leavingOrder{})
		b.check(err)
		pending, err := st.Deliveries(ctx, store.Filter{Receiver: "mail", Status: waybill.Pending})
		b.check(err)
		soon, late := db.Time(time.Now().Add(time.Hour)), db.Time(time.Now().Add(-time.Hour))
		db.Exec(`UPDATE #delivery SET available_at = ` + soon + `, due_at = ` + soon + fmt.Sprint(" WHERE id = ", pending[0].ID))
		db.Exec(`UPDATE #schedule SET next_at = ` + late)
		db.Exec(`UPDATE #schedule_key SET next_at = ` + late + `, try_at = ` + late)
		b.check(schedule.TableOf(st).WriteCommand(ctx, "yearly", stored.ScheduleRun, schedule.Command{By: "ann", Since: time.Now()}))
		claimed, err := st.Claim(ctx, store.ClaimRequest{Receivers: []string{"mail"}, Relay: "original", Limit: 2, Lease: time.Hour})
		b.check(err)
		_, err = st.Take(ctx, waybill.TakeRequest{Messages: []waybill.Message{claimed[0].Message}, Worker: "original"})
		b.check(err)

		was, err := identity.Of(ctx, st)
		b.check(err)
		line := func(text string) []string {
			return append(strings.Fields(text), "--namespace", leavingNamespace)
		}
		makeStaging := "make-staging " + was.Database
		before := b.counts()
		b.fails(1, []string{"is called"}, line("make-staging other --yes")...)
		b.fails(2, []string{"--yes"}, line(makeStaging)...)
		b.check(st.Heartbeat(ctx, store.Process{ID: "host:1:aa", Kind: "worker", Lanes: []string{"default"}, Receivers: []string{}}))
		b.fails(1, []string{"may be production"}, line(makeStaging+" --yes")...)
		db.Exec(`DELETE FROM #process`)
		b.says(b.succeeds(line(makeStaging+" --dry-run")...).out, "6 unfinished deliveries of mail", "1 open batch", "the schedule yearly")
		b.succeeds(line("list --fingerprint " + was.Fingerprint)...)
		if diff := cmp.Diff(before, b.counts()); diff != "" {
			t.Fatalf("the refusals and the preview have changed the work (-before +after):\n%s", diff)
		}

		b.succeeds(line(makeStaging + " --yes --reason refresh")...)
		b.fails(1, []string{"another store"}, line("list --fingerprint "+was.Fingerprint)...)
		if diff := cmp.Diff(map[string]int64{"schedule yearly": 1, "schedule_keys reports": 1}, b.counts()); diff != "" {
			t.Errorf("leftovers (-want +got):\n%s", diff)
		}
		records, err := st.Events(ctx, store.EventFilter{Name: stored.ActionEvent, Limit: -1})
		b.check(err)
		payloads := ""
		for _, record := range records {
			payloads += string(record.Payload)
		}
		b.says(payloads, `"action":"make_staging"`, `"reason":"refresh"`)
		b.succeeds(line(makeStaging + " --yes")...)

		// The staging program also has a first receiver for the unmatched event, and one for a new event.
		succeeded, fired := db.Count("history WHERE outcome = 'succeeded'"), db.Count("event WHERE name = 'order.placed'")
		reg := leavingProgram(nil)
		type unheard struct{}
		waybill.Declare[unheard](reg, "nobody.listens")
		waybill.On(reg, "late", func(context.Context, unheard) error { return nil })
		st = db.Open(reg)
		_, err = st.FireAll(ctx, unheard{})
		b.check(err)
		db.Advance(2 * time.Hour)
		running, stop := context.WithCancel(ctx)
		ended := make(chan error)
		logger, _ := logtest.New()
		go func() { ended <- bridge.Run(running, st, local.New(), bridge.Options{Logger: logger}) }()
		poll.Until(t, "the program has dealt with all that is due", func() bool {
			return db.Count("delivery") == 0 && db.Count("batch WHERE ended_at IS NULL") == 0 && db.Count("schedule_key WHERE try_at = "+late) == 0
		})
		stop()
		b.check(<-ended)
		if got := db.Count("history WHERE outcome = 'succeeded'") - succeeded; got != 1 {
			t.Errorf("%d deliveries have run, want only that of the new event", got)
		}
		if got := db.Count("event WHERE name = 'order.placed'") - fired; got != 0 {
			t.Errorf("schedules, batches or incoming rows have fired %d events", got)
		}
		all, err := ops.Schedules(ctx, st)
		b.check(err)
		for _, s := range all {
			if s.Pause == nil || (s.Run != nil && s.Run.Omitted == "") {
				t.Errorf("a schedule can still fire: %+v", s)
			}
		}
	}, stores.Options{Namespace: leavingNamespace, Shared: true})
}

func TestMakeStagingIgnoresTheEnvironmentsStore(t *testing.T) {
	b := setup(t, oneReceiver)
	t.Setenv("WAYBILL_STORE", b.store)
	b.store = ""
	b.fails(2, []string{"--store"}, "make-staging", "waybill.db", "--yes")
}
