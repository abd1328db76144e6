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
			{"retry --receiver ship --limit 1", fired + "1 delivery"},
			{"cancel --receiver ship --status failed --all", "cancelled: 1"},
			{"retry --status cancelled", fired + "1 delivery"},
		} {
			var stderr output
			got := b.runIn(t.Context(), &stderr, "", strings.Fields(c[0])...).out + stderr.String()
			if !strings.Contains(strings.Join(strings.Fields(got), " "), c[1]) {
				t.Errorf("%s printed %q, want %q", c[0], got, c[1])
			}
		}
	})
}
