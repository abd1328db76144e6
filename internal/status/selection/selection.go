// Package selection says what an operator's selection means, so that the commands and the dashboard cannot disagree.
// They only read flags or forms, and choose the words of the answer.
//
// These rules are part of package ops. They are kept out of its functions because they would change the results of
// programs, which pass exact filters.
package selection

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// ForRetry completes the arguments of ops.Retry. An operator who selects the scheduled deliveries wants them to run
// before their time.
func ForRetry(filter *store.Filter, action *ops.Action) {
	action.Early = action.Early || filter.State == stored.Scheduled
	filter.Nested = read.RetriesNested(*filter) // warnings have to cover the same deliveries
	stateMeansPending(filter)
}

// ForCancel completes the arguments of ops.Cancel. An id without a status also names a failed delivery.
func ForCancel(filter *store.Filter, action *ops.Action) {
	action.Failed = filter.IDs != nil && filter.Status == ""
	stateMeansPending(filter)
}

// stateMeansPending adds the status to a state such as "retrying". Without a status, a retry would look for that state
// among the failed deliveries.
func stateMeansPending(filter *store.Filter) {
	if filter.State != "" {
		filter.Status = waybill.Pending
	}
}

// CheckPause is the dry run of ops.Pause, which has none of its own. That of ops.Resume checks the same names.
func CheckPause(ctx context.Context, st store.Store, lane, receiver string) error {
	_, err := ops.Resume(ctx, st, lane, receiver, ops.Action{DryRun: true})
	return input.Cause(err) // without the word "resume"
}
