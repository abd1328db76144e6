package schedule_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/schedule"
)

const (
	everyMinute = "* * * * *"
	skipLine    = "skipped earlier ones"
)

// startFiring runs a relay whose events are recorded without deliveries to wait for.
func (b *testBundle) startFiring() (stop func()) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[reportDue](reg, "report.due")
	waybill.On(reg, "report.mail", func(context.Context, reportDue) error { return nil }, waybill.Options{Delay: 24 * time.Hour})
	waybill.EveryKey(reg, "report", b.event)
	return b.run(b.db.Open(reg))
}

func TestFourThousandKeysAMinuteAllFire(t *testing.T) {
	bubble.Slow(t)
	onEachStore(t, func(b *testBundle) {
		var mu sync.Mutex
		var running, most int
		count := func(change int) {
			mu.Lock()
			defer mu.Unlock()
			running += change
			most = max(most, running)
		}
		b.event = func(customer string, at time.Time) (any, error) {
			count(1)
			defer count(-1)
			time.Sleep(20 * time.Millisecond)
			return report(customer, at)
		}
		b.set(everyMinute, numbered(4000)...)
		b.startFiring()
		time.Sleep(65 * time.Second)
		if fired := b.db.Count("event"); fired != 4000 {
			b.Errorf("%d keys have fired after 55 s", fired)
		}
		count(0)
		if most > 3 || (most > 2 && b.db.Name != "sqlite") {
			b.Errorf("%d calls at a time could fill a pool of 4", most)
		}
		b.wantHealthy()
		b.log.Want(b.T, 0, skipLine)
	})
}

func TestRelaysThatCannotKeepUpSaySoUntilTheyDo(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, testDatabase))
		var callTime atomic.Int64
		callTime.Store(int64(9 * time.Second)) // at most 11 keys a second
		b.event = func(customer string, at time.Time) (any, error) {
			time.Sleep(time.Duration(callTime.Load()))
			return report(customer, at)
		}
		b.set(everyMinute, numbered(900)...)
		b.startFiring()
		time.Sleep(100 * time.Second)
		for range 6 {
			b.contains(b.problems(), "schedule_failing", "can't keep up with the schedule report", "Make its function faster")
			time.Sleep(30 * time.Second)
		}
		b.contains(b.shown(), "can't keep up")
		if lines := len(b.log.Lines(skipLine)); lines < 3 || lines > 5 {
			b.Errorf("%d lines about skipped times in four minutes", lines)
		}

		callTime.Store(0)
		time.Sleep(150 * time.Second)
		b.wantHealthy()
	})
}

func TestOtherSkipsAreLoggedWithoutBlamingTheRelays(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		var isBroken atomic.Bool
		b.event = func(customer string, at time.Time) (any, error) {
			if customer == "c0001" && isBroken.Load() {
				return nil, fmt.Errorf("cron expression %q: as an older relay would say", customer)
			}
			return report(customer, at)
		}
		b.set(everyMinute, numbered(40)...)
		b.at("01-01 06:10:10")
		stop := b.startFiring()
		time.Sleep(20 * time.Second)
		b.wantHealthy()

		isBroken.Store(true)
		time.Sleep(2 * time.Minute)
		isBroken.Store(false)
		time.Sleep(time.Minute)
		b.wantHealthy()
		stop()
		keys := 0
		for _, line := range b.log.Lines(skipLine) {
			var n int
			_, rest, _ := strings.Cut(line, " keys=")
			fmt.Sscan(rest, &n)
			keys += n
		}
		if keys != 41 {
			b.Errorf("the log reports %d skips, want 40 after the outage and one of the failing key:\n%s", keys, b.log.Lines(skipLine))
		}
	})
}

func TestTheTimesOfAPauseAreNotReportedAsSkipped(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.set(everyMinute, "acme")
		_, err := ops.PauseSchedule(b.Context(), b.app, "report", 10*time.Minute, byAnn)
		b.must(err)
		b.at("01-01 06:10:10")
		b.start()
		b.after(3*time.Second, "acme 01T06:10")
		b.log.Want(b.T, 0, skipLine)
	})
}

func TestAKeyFiresAlthoughItsOrderedKeyIsAlwaysInUse(t *testing.T) {
	for _, callTime := range []time.Duration{0, 300 * time.Millisecond} {
		t.Run(callTime.String(), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				// PostgreSQL's lock_timeout is off in simulated time, so TestKeysInConstantUse covers it.
				b := setup(t, stores.MySQL(t, testDatabase))
				b.event = func(customer string, at time.Time) (any, error) {
					time.Sleep(callTime)
					return report(customer, at)
				}
				b.orderByCompany()
				b.at("01-01 05:59:58")
				b.set(atSix, "acme/ann", "acme/bob", "stuck/cid", "free/dan")
				_, err := b.app.Fire(b.Context(), waybill.FromSQL(b.begin()), reportDue{Customer: "stuck/app"})
				b.must(err)
				b.keepInUse("acme/app")
				b.start()
				time.Sleep(7 * time.Second)
				for _, key := range []string{"acme/ann", "acme/bob", "free/dan"} {
					b.contains(b.get(key), "Last:2060-01-01 06:00:00")
				}
				b.contains(b.get("stuck/cid").Error, "an open transaction holds")
			})
		})
	}
}

func TestOpenTransactionsLeaveTheRelayTimeForOtherKeys(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.MySQL(t, testDatabase))
		b.orderByCompany()
		reg := b.registry()
		waybill.EveryKey(reg, "slow", func(string, time.Time) (any, error) {
			time.Sleep(20 * time.Millisecond)
			return waybill.Event{Name: "checked", Payload: []byte("{}")}, nil
		})
		b.app = b.db.Open(reg)
		tx, open := b.begin(), b.begin()
		for _, key := range numbered(600) {
			b.must(schedule.Set(b.Context(), b.app, waybill.FromSQL(tx), "slow", key, atSix))
		}
		b.must(tx.Commit())
		for _, company := range numbered(10) {
			b.set(atSix, company+"/ann")
			_, err := b.app.Fire(b.Context(), waybill.FromSQL(open), reportDue{Customer: company + "/app"})
			b.must(err)
		}
		b.at("01-01 05:59:59")
		b.run(b.app)
		time.Sleep(13 * time.Second)
		if fired := b.db.Count("event WHERE name = 'checked'"); fired != 600 {
			b.Errorf("%d of 600 keys have fired after 12 s, although they only need about 7 s", fired)
		}
		b.log.Want(t, 0, "schedule failed")
	})
}

func (b *testBundle) orderByCompany() {
	b.options.Flow = &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(due reportDue) string {
		company, _, _ := strings.Cut(due.Customer, "/")
		return company
	})}
	b.app = b.db.Open(b.registry())
}

// keepInUse starts three writers that hold an ordered key for 200 ms each, one after another.
func (b *testBundle) keepInUse(customer string) {
	var writers sync.WaitGroup
	b.Cleanup(writers.Wait)
	for range 3 {
		writers.Go(func() {
			for b.Context().Err() == nil {
				tx, err := b.db.SQL().Begin()
				if err == nil {
					_, err = b.app.Fire(context.Background(), waybill.FromSQL(tx), reportDue{Customer: customer})
					time.Sleep(200 * time.Millisecond)
					err = cmp.Or(err, tx.Commit())
				}
				if err != nil {
					b.Errorf("a writer: %v", err)
					return
				}
			}
		})
	}
}

func TestAKeyThatAnotherReleaseHasRefusedIsTriedAgain(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.set(everyMinute, "acme")
		b.at("01-01 06:00:01")
		b.db.Exec(`UPDATE #schedule_key SET error = 'cron expression "…": write the interval with s, m, h or d', try_at = ` +
			b.db.Time(time.Date(2060, 1, 1, 6, 0, 3, 0, time.UTC)))
		b.start()
		b.after(6*time.Second, "acme 01T06:00")
		b.contains(b.get("acme"), "Error:}")
	})
}

func TestKeysThatHaveFiredAheadOfTheClockAreReported(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.set(everyMinute, "acme")
		b.set("0 14 * * *", "first in line")
		b.at("01-01 13:59:10")
		stop := b.startFiring()
		time.Sleep(3 * time.Second)
		b.wantHealthy()
		stop()
		b.at("01-01 06:00:30")
		b.startFiring()
		time.Sleep(3 * time.Second)
		b.contains(b.problems(), "Kind:clock", "some keys of the schedule report won't fire until", "schedules --key acme")

		b.delete("acme")
		b.set(everyMinute, "acme")
		if found := fmt.Sprint(b.problems()); strings.Contains(found, "schedule report") {
			b.Errorf("after the advice: %s", found)
		}
	})
}
