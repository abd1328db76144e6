package sqlite_test

import (
	"database/sql"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// SQLite's shell does not check foreign keys, unless it is asked to.
func TestOwedEventsCannotBeDeletedByHand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		if err := fire(t.Context(), st, 2); err != nil {
			t.Fatal(err)
		}
		messages, err := claim(t.Context(), st, 1)
		if err == nil {
			err = takeAndAck(t.Context(), st, messages)
		}
		if err != nil {
			t.Fatal(err)
		}
		shell, err := sql.Open("sqlite", path)
		if err != nil {
			t.Fatal(err)
		}
		defer shell.Close()
		if got := text(t, shell, `PRAGMA foreign_keys`); got != "0" {
			t.Fatalf("the connection checks foreign keys: %s", got)
		}
		for _, statement := range []string{`DELETE FROM waybill_event`, `DELETE FROM waybill_event WHERE id = 2`} {
			if _, err := shell.ExecContext(t.Context(), statement); err == nil || !strings.Contains(err.Error(), "cancel them first") {
				t.Errorf("%s: got error %v, want one with the remedy", statement, err)
			}
		}
		if _, err := shell.ExecContext(t.Context(), `DELETE FROM waybill_event WHERE id = 1`); err != nil {
			t.Errorf("delete a settled event: %v", err)
		}
		if got := text(t, shell, `SELECT count(*) FROM waybill_event`); got != "1" {
			t.Errorf("%s events are left, want 1", got)
		}
	})
}

// Every other transaction waits for a prune, however much there is to delete.
func TestPruneIsShort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, _ := newFile(t)
		const events, most = 250, 100
		if err := fire(t.Context(), st, events); err != nil {
			t.Fatal(err)
		}
		if _, _, err := st.Cancel(t.Context(), store.Filter{Limit: events}); err != nil {
			t.Fatal(err)
		}
		st.SetClockOffset(time.Hour)
		var batches []int64
		for after := int64(0); ; {
			pruned, err := st.Prune(t.Context(), store.PruneRequest{Keep: time.Minute, After: after, Limit: 10_000})
			if err != nil {
				t.Fatal(err)
			}
			batches = append(batches, pruned.Events)
			if after = pruned.Next; after == 0 {
				break
			}
		}
		if len(batches) != 3 || batches[0] != most || batches[1] != most {
			t.Errorf("the prunes deleted %v events, want %d at most in each", batches, most)
		}
	})
}
