package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// setupRefunded has two failed deliveries whose failure events have been delivered.
func setupRefunded(t *testing.T) *testBundle {
	b := setup(t, `receivers:
- {key: ship, event: parcel.packed, max_attempts: 1, on_failure: parcel.failed, exec: ['false']}
- {key: refund, event: parcel.failed, exec: ['true']}
`)
	b.backend = "local:"
	for range 2 {
		b.succeeds("fire", "parcel.packed", "--payload", "{}")
	}
	b.succeeds("relay", "--once")
	return b
}

func TestAdviceToRetryNamesTheFailureEvent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupRefunded(t)
		const fired = "the failure event parcel.failed has already fired for "
		for _, c := range [][2]string{
			{"status", fired + "failed deliveries to ship"},
			{"show delivery 1", fired + "it"},
			{"list --status failed", "(fired parcel.failed)"},
			{"list --status failed --json", `"failure_event"`},
			{"retry --receiver ship --dry-run", fired + "2 deliveries"},
			{"retry --receiver ship", "retried: 0"},
			{"retry --receiver ship --now", "retried: 0"},
			{"retry --receiver ship --wait", fired + "all matching deliveries"},
			{"retry 1 --dry-run", fired + "1 delivery, and a retry won't undo"},
			{"retry --receiver ship --limit 1 --handled", "retried: 1"},
			{"cancel --receiver ship --status failed --all", "cancelled: 1"},
			{"retry --status cancelled --all", fired + "1 delivery, so a retry leaves those out"},
		} {
			var stderr output
			got := b.runIn(t.Context(), &stderr, "", strings.Fields(c[0])...).out + stderr.String()
			if !strings.Contains(strings.Join(strings.Fields(got), " "), c[1]) {
				t.Errorf("%s printed %q, want %q", c[0], got, c[1])
			}
		}
	})
}

func TestRetryLeavesOutWhatAFailureEventHasHandled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupRefunded(t)
		if got := b.run("retry", "--receiver", "ship"); got.status != 1 {
			t.Errorf("a retry that has left out everything ends with %+v", got)
		}
		if got := b.succeeds("show", "1").out; strings.Contains(got, "bridge retry") {
			t.Errorf("show advises a retry: %s", got)
		}
		b.reports("This problem ends when their failure events have been delivered", "status")
		const withoutEvent = `UPDATE waybill_history SET failure_event = NULL, failure_unreceived = false WHERE delivery_id = 2`
		if _, err := b.openSQLite(b.registry()).DB().ExecContext(t.Context(), withoutEvent); err != nil {
			t.Fatal(err)
		}
		b.prints("retried: 1\n", "retry", "--receiver", "ship")
		b.prints("retried: 1\n", "retry", "--event", "1")
	})
}
