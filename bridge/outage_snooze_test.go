package bridge_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestSnoozeEndsAnOutage(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		const jobs = 40
		p := newPublisher(t, db, 0, waybill.Options{MaxAttempts: 1})
		var polled sync.Map
		p.back = p.began.Add(12 * time.Second)
		p.answer = func(e posting, _ *waybill.Delivery) error {
			if !p.isDown() {
				polled.Store(e.N, true)
			} else if time.Since(p.began) > 4*time.Second {
				return unavailableIf(true)
			}
			return waybill.Snooze(5 * time.Second)
		}
		p.post(jobs, "", 1)
		p.start()
		time.Sleep(3 * time.Second)
		// They have been polling for hours, which says nothing about the age of the outage.
		db.Exec(`UPDATE #delivery SET deferred_at = ` + db.Time(p.began.Add(-5*time.Hour)))
		time.Sleep(time.Until(p.back) - time.Second)
		p.wantRows("delivery WHERE available_at > "+db.Time(time.Now().Add(2*time.Minute)), 0, 0)
		time.Sleep(time.Until(p.back) + 8*time.Second)
		n := 0
		for range polled.Range {
			n++
		}
		if n != jobs {
			t.Errorf("%d of %d jobs have polled since the outage", n, jobs)
		}
	})
}

func TestPollingLeavesADeadTenantAlone(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		p := newPublisher(t, stores.SQLite(t), 0, waybill.Options{})
		var failed sync.Map
		p.answer = func(e posting, _ *waybill.Delivery) error {
			if e.isPoison() {
				return unavailableIf(true)
			}
			if time.Since(p.began) > time.Duration(e.N%5+1)*3*time.Second {
				if _, again := failed.LoadOrStore(e.N, true); !again {
					return unavailableIf(true)
				}
			}
			return waybill.Snooze(time.Second)
		}
		p.post(100, "bad", 1)
		p.post(5, "", 1)
		p.start()
		time.Sleep(2 * time.Second)
		p.db.Exec(`UPDATE #delivery SET deferred_at = ` + p.db.Time(p.began.Add(-time.Hour)))
		time.Sleep(28 * time.Second)
		p.wantRows("history WHERE deferred_as = 'unavailable'", 105, 105+4*10)
		p.wantRows("delivery WHERE deferred_as = 'unavailable'", 100, 100)
	})
}

func TestEachWaitHasItsOwnPeriod(t *testing.T) {
	t.Parallel()
	// Each letter is a run that returns Snooze, Defer or Unavailable, and 13 hours pass after each. The run that uses up
	// the only attempt is in upper case.
	answers := map[byte]error{'s': waybill.Snooze(time.Hour), 'd': waybill.Defer(time.Hour), 'u': unavailableIf(true)}
	plans := []string{"ssuuU", "ssddD", "dduuU", "ddssS", "uussS", "uuddD", "suS", "udU", "usuuU", "dsddD"}
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		byKey := waybill.KeyOf(func(p posting) string { return p.Key })
		p := newPublisher(t, db, 0, waybill.Options{MaxAttempts: 1, Flow: &waybill.Flow{Key: byKey}})
		p.post(len(plans), "", len(plans))
		for run := range 5 {
			p.answer = func(e posting, _ *waybill.Delivery) error {
				plan := plans[e.N-1]
				return answers[plan[min(run, len(plan)-1)]|0x20]
			}
			stop := p.start()
			time.Sleep(2 * time.Second)
			stop()
			for i, plan := range plans {
				failed := db.Count(fmt.Sprint("history WHERE outcome = 'failed' AND event_id = ", i+1)) > 0
				if failed != (run >= len(plan)-1) {
					t.Errorf("%s: after run %d, failed is %t", plan, run+1, failed)
				}
			}
			db.Advance(13 * time.Hour)
		}
	})
}

// After a day of polling, a delivery's history can be so long that no read of it finishes in time.
func TestSnoozeGivesUpWithoutItsHistory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newPublisher(t, stores.Postgres(t), 0, waybill.Options{MaxAttempts: 1, GiveUpAfter: 10 * time.Second})
		p.answer = func(posting, *waybill.Delivery) error {
			tx, err := p.db.SQL().Begin()
			if err != nil {
				return err
			}
			time.AfterFunc(3*time.Second, func() { _ = tx.Rollback() }) // it has changed nothing
			if _, err := tx.Exec(`LOCK TABLE waybill.history`); err != nil {
				return err
			}
			return waybill.Snooze(time.Second)
		}
		p.post(1, "", 1)
		stop := p.start()
		time.Sleep(30 * time.Second)
		stop()
		p.wantRows("history WHERE outcome = 'failed' AND error LIKE '%snooze%'", 1, 1)
	})
}
