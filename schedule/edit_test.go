package schedule_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/schedule"
)

func TestEachKeyFiresOnceAtItsTime(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		keys := numbered(120)
		b.set(atSix, keys...)
		b.set("CRON_TZ=Europe/Berlin 0 7 * * *", "berlin")
		b.set(atNine, "later")
		stop := b.start()
		b.start()
		b.start()
		b.after(9 * time.Second)
		time.Sleep(time.Second)
		stop()
		b.after(20*time.Second, reportsAt("01T06:00", append(keys, "berlin"))...)
		got := b.get("berlin")
		b.contains(got, "Spec:CRON_TZ=Europe/Berlin 0 7 * * *", "Next:2060-01-02 06:00:00 +0000 UTC", "Last:2060-01-01 06:00:00 +0000 UTC")
		if none := b.get("nobody"); none != (schedule.Times{}) {
			b.Errorf("a key without a schedule has %+v", none)
		}
		b.wantHealthy()
	})
}

// The relay starts late, so the edits after 06:00 meet a time that is due and hasn't fired.
func TestEditsAroundADueTime(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.set(atSix, "same", "moved early", "moved late", "deleted", "set again")
		b.set(atNine, "moved into the past")
		b.at("01-01 05:59:59")
		b.set(atNine, "moved early")
		b.at("01-01 06:00:01")
		b.set(" 0  6 * * * ", "same")
		b.set(atNine, "moved late")
		b.set(atSix, "moved into the past", "new")
		b.delete("deleted")
		b.delete("set again")
		b.delete("never set")
		b.set(atSix, "set again")
		b.start()
		b.after(3*time.Second, "same 01T06:00", "moved late 01T06:00")

		b.set(atSix, "same")
		b.set("0 6 * * 0-6", "same")
		b.delete("same")
		b.set(atSix, "same")
		b.after(3 * time.Second)
		b.at("01-01 09:00:00")
		b.after(3*time.Second, "moved early 01T09:00", "moved late 01T09:00")
		b.at("01-02 06:00:00")
		b.after(3*time.Second, reportsAt("02T06:00", []string{"same", "moved into the past", "new", "set again"})...)
	})
}

func TestSetReadsTheClockAndNotTheStartOfItsTransaction(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		tx := b.begin()
		b.must(b.setIn(tx, "early", atSix))
		time.Sleep(15 * time.Second)
		b.must(b.setIn(tx, "late", atSix))
		b.must(tx.Commit())
		b.start()
		b.after(3*time.Second, "early 01T06:00")
	})
}

func TestAnOpenEditOnlyDelaysItsOwnKey(t *testing.T) {
	onEachServer(t, func(b *testBundle) {
		locked := numbered(40) // more than the first page
		b.set(atSix, append(locked, "free", "deleted")...)
		b.start()
		tx := b.begin()
		for _, key := range locked {
			b.must(b.setIn(tx, key, atNine))
		}
		b.must(b.deleteIn(tx, "deleted"))
		b.must(b.deleteIn(tx, "g"))
		b.set(atSix, "fresh", "h") // these are next to the missing key
		b.after(12*time.Second, "free 01T06:00", "fresh 01T06:00", "h 01T06:00")
		b.must(tx.Rollback())
		b.after(3*time.Second, reportsAt("01T06:00", append(locked, "deleted"))...)
	})
}

func TestARollbackUndoesAnEdit(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.set(atSix, "changed", "deleted")
		tx := b.begin()
		b.must(errors.Join(b.setIn(tx, "new", atSix), b.setIn(tx, "changed", atNine), b.deleteIn(tx, "deleted"), tx.Rollback()))
		b.start()
		b.after(12*time.Second, "changed 01T06:00", "deleted 01T06:00")
	})
}

func TestInvalidInputLeavesTheTransactionUsable(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		tx := b.begin()
		for _, c := range []struct{ key, spec, want string }{
			{"a", "", "cron expression"},
			{"a", "61 * * * *", "cron expression"},
			{"a", "0 0 30 2 *", "never occurs"},
			{"a", "CRON_TZ=Europe/Atlantis 0 6 * * *", `time zone "Europe/Atlantis" is unknown`},
			{"a", "@every 59s", "less than a minute apart"},
			{"a", "@every 59s from 2199-01-01 00:00", "less than a minute apart"},
			{"a", "0 6 * * *\x00", "control characters"},
			{"", atSix, "the key is empty"},
			{strings.Repeat("é", 128), atSix, "has 256 bytes"},
			{"a\x00", atSix, "NUL"},
			{"\xff", atSix, "UTF-8"},
		} {
			err := b.setIn(tx, c.key, c.spec)
			if b.contains(err, c.want); !errors.Is(err, schedule.ErrInvalid) {
				b.Errorf("%q, %q: %v is not ErrInvalid", c.key, c.spec, err)
			}
		}
		err := schedule.Set(b.Context(), b.app, waybill.FromSQL(tx), "reprot", "a", atSix)
		if b.contains(err, `schedule "reprot"`, "not declared"); errors.Is(err, schedule.ErrInvalid) {
			b.Error("a mistake of the program counts as the end user's")
		}
		b.contains(schedule.Set(b.Context(), b.app, nil, "report", "a", atSix), "transaction")

		keys := []string{"a", "A", "a ", "ä", `'";--@key\`, "\x1b[2J\n", strings.Repeat("k", 255), "😀"}
		for _, key := range keys {
			b.must(b.setIn(tx, key, "@every 1m"))
		}
		b.must(tx.Commit())
		b.start()
		b.after(12*time.Second, reportsAt("01T06:00", keys)...)
	})
}

func TestAnEditWaitsForOnePageAtMost(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.event = func(customer string, at time.Time) (any, error) {
			time.Sleep(50 * time.Millisecond)
			return report(customer, at)
		}
		keys := numbered(100)
		b.set(atSix, keys...)
		b.start()
		time.Sleep(10*time.Second + 10*time.Millisecond)
		for _, key := range []string{keys[0], keys[7], keys[20], keys[99]} {
			began := time.Now()
			if b.set(atNine, key); time.Since(began) > time.Second/2 {
				b.Errorf("the edit of %s waited for %s", key, time.Since(began))
			}
			time.Sleep(200 * time.Millisecond)
		}
		b.after(15*time.Second, reportsAt("01T06:00", keys)...)
	})
}

func TestAReceiverEndsASchedule(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		reg := b.registry()
		st := b.db.Open(reg)
		waybill.On(reg, "report.end", func(ctx context.Context, due reportDue) error {
			tx := b.begin()
			return errors.Join(schedule.Delete(ctx, st, waybill.FromSQL(tx), "report", due.Customer), tx.Commit())
		})
		b.set("* * * * *", "gone")
		b.run(st)
		b.after(75*time.Second, "gone 01T06:00")
	})
}

func TestOnlyAStoredMistakeCanBeSaved(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		const stored = "*/90 * * * *"
		b.set(atSix, "acme")
		b.db.Exec(`UPDATE #schedule_key SET spec = '` + stored + `'`)
		b.set(atSix, "globex")
		tx := b.begin()
		for _, c := range [][3]string{{"new", stored, "@every 90m"}, {"globex", stored, "@every 90m"}, {"acme", "*-15 * * * *", "*/15"}} {
			if err := b.setIn(tx, c[0], c[1]); !errors.Is(err, schedule.ErrInvalid) || !strings.Contains(err.Error(), c[2]) {
				b.Errorf("%s for %s: %v", c[1], c[0], err)
			}
		}
		b.must(b.setIn(tx, "acme", " */90  * * * *"))
		for _, healthy := range []string{"*/60 * * * *", "0 */24 * * *", "1-15 * * * *", "0 0 */2 * 1", "@every 90m"} {
			b.must(b.setIn(tx, "healthy", healthy))
		}
		b.must(tx.Commit())
		if b.get("acme").Spec != stored || b.get("globex").Spec != atSix || b.db.Count("schedule_key") != 3 {
			b.Error("a refusal has changed a key")
		}
	})
}
