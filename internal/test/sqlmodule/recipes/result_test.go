//go:build system || soak

package recipes_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func setResult(ctx context.Context, text string) error {
	if len(text) > 300 { // a longer answer would be cut
		return waybill.Permanent(fmt.Errorf("the result has %d bytes: store it elsewhere", len(text)))
	}
	waybill.DeliveryFrom(ctx).Answer = text
	return nil
}

// result returns the answer of a success, and otherwise the last error.
func result(ctx context.Context, st store.Store, event int64) (waybill.Status, string, error) {
	found, err := st.Deliveries(ctx, store.Filter{Events: []int64{event}, Receiver: "export.run"})
	if len(found) == 0 {
		return "", "", cmp.Or(err, fmt.Errorf("event %d has no export, or it was deleted", event))
	}
	if found[0].Status == waybill.Succeeded {
		return waybill.Succeeded, found[0].Answer, nil
	}
	return found[0].Status, found[0].LastError, nil
}

func setProgress(ctx context.Context, db *sql.DB, percent int) error {
	const set = `INSERT INTO progress (event, percent) VALUES ($1, $2)
		ON CONFLICT (event) DO UPDATE SET percent = excluded.percent`
	_, err := db.ExecContext(ctx, set, waybill.DeliveryFrom(ctx).Event.ID, percent)
	return err
}

// progress returns 0 unless the status is waybill.Running.
func progress(ctx context.Context, db *sql.DB, event int64, status waybill.Status) (percent int, err error) {
	if status == waybill.Running {
		const get = "SELECT COALESCE(max(percent), 0) FROM progress WHERE event = $1"
		err = db.QueryRowContext(ctx, get, event).Scan(&percent)
	}
	return percent, err
}

func TestResultAndProgressShowEachState(t *testing.T) {
	t.Parallel()
	type requested struct{ Answer string }
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		needsOtherSQLOnMySQL(t, db)
		reg := waybill.NewRegistry()
		waybill.Declare[requested](reg, "export.requested")
		waybill.On(reg, "export.run", func(ctx context.Context, e requested) error {
			for _, percent := range []int{0, 50} {
				if err := setProgress(ctx, db.SQL(), percent); err != nil {
					return err
				}
				time.Sleep(10 * time.Second)
			}
			return errors.Join(ctx.Err(), setResult(ctx, e.Answer))
		})
		b := setup(t, db, reg)
		db.Exec("CREATE TABLE progress (event bigint PRIMARY KEY, percent integer)")
		longest := strings.Repeat("x", 300)
		ids := must(b.store.FireAll(t.Context(), requested{longest}, requested{}, requested{longest + "y"}, requested{"7.csv"}))
		expect := func(after time.Duration, want ...string) {
			t.Helper()
			time.Sleep(after)
			for i, id := range ids {
				status, text, err := result(t.Context(), b.store, id)
				percent, other := progress(t.Context(), b.db, id, status)
				b.check(errors.Join(err, other))
				if got := fmt.Sprint(status, " ", percent, " ", text); got != want[i] {
					t.Errorf("export %d: got %q, want %q", i, got, want[i])
				}
			}
		}
		const tooLong = "failed 0 the result has 301 bytes: store it elsewhere"
		expect(12*time.Second, "running 50 ", "running 50 ", "running 50 ", "running 50 ")
		_, _, err := ops.Cancel(t.Context(), b.store, store.Filter{Events: ids[3:]}, ops.Action{Running: true})
		b.check(err)
		expect(12*time.Second, "succeeded 0 "+longest, "succeeded 0 ", tooLong, "cancelled 0 context canceled ("+waybill.ErrCancelled.Error()+")")
		b.replay("export.run")
		expect(0, "running 0 ", "running 0 ", "running 0 ", "running 0 ")
		expect(25*time.Second, "succeeded 0 "+longest, "succeeded 0 ", tooLong, "succeeded 0 7.csv")
		if _, _, err := result(t.Context(), b.store, 99); err == nil {
			t.Error("no error for an event that does not exist")
		}
	}, shared)
}

func needsOtherSQLOnMySQL(t *testing.T, db *stores.Database) {
	if db.Name == "mysql" {
		t.Skip("the statements on the program's own table are those of PostgreSQL and SQLite")
	}
}
