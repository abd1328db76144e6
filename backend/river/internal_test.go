package river

import (
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/riverqueue/river/rivertype"

	"github.com/waybill-go/waybill"
)

// The clock of the database may be ahead. A job must never be due in the future of the
// relay's clock.
func TestSetDue(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for claimedAt, earliest := range map[time.Time]time.Time{
		now.Add(-time.Hour): now.Add(-time.Hour),
		now.Add(time.Hour):  now,
	} {
		params := &rivertype.JobInsertParams{Args: args{waybill.Message{ClaimedAt: claimedAt}}}
		if err := setDue(t.Context(), params); err != nil {
			t.Fatal(err)
		}
		if due := *params.ScheduledAt; due.Before(earliest) || due.After(time.Now()) {
			t.Errorf("claimed at %s: due at %s", claimedAt, due)
		}
	}
}

func TestRolledBack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"constraint":                {&pgconn.PgError{Severity: "ERROR", Code: "23505"}, true},
		"commit of a failed tx":     {pgx.ErrTxCommitRollback, true},
		"result is unknown":         {&pgconn.PgError{Severity: "ERROR", Code: "40003"}, false},
		"server stops":              {&pgconn.PgError{Severity: "FATAL", Code: "57P01"}, false},
		"connection without answer": {errors.New("unexpected EOF"), false},
	} {
		if got := rolledBack(c.err); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
