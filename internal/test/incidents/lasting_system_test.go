//go:build system || soak

package incidents

import (
	"slices"
	"testing"

	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/ops"
)

// These problems only end when a person acts, so time alone must not end them.
func TestProblemsThatNeedAPersonLast(t *testing.T) {
	t.Parallel()
	lasting := []problem.Kind{
		problem.Blocked, problem.BatchBlocked, problem.BatchOverdue, problem.IncomingFailed, problem.Unplanned, problem.Paused,
		problem.Removed, problem.CameBack, problem.Unmatched, problem.Undeclared, problem.Abandoned,
		problem.ScheduleFailing, problem.FailureUnreceived,
	}
	for _, incident := range All() {
		if !slices.Contains(lasting, incident.Kind) {
			continue
		}
		t.Run(incident.Title(), func(t *testing.T) {
			s := incident.Begin(t, incident.Setups()[0])
			after(100 * day)(s)
			if all := s.Problems(); !slices.ContainsFunc(all, func(p ops.Problem) bool { return p.Kind == string(incident.Kind) }) {
				t.Errorf("after 100 days, the status only has %+v", all)
			}
		})
	}
}
