package store

import (
	"context"

	"github.com/waybill-go/waybill/internal/storage/port/hint"
)

// NotRun begins the last error of a row that a worker has released because it could not run it.
const NotRun = "not run: "

// WithReason is plumbing for workers. It returns the context for a release that sets the last error of its rows. The
// history gets no entry, because such a release can repeat for days.
func WithReason(ctx context.Context, reason string) context.Context {
	return hint.With(ctx, func(h *hint.Hints) { h.Reason = reason })
}

// Reason is plumbing for stores. It returns the text of WithReason. If it is empty, released rows keep their last
// errors.
func Reason(ctx context.Context) string { return CleanText(hint.From(ctx).Reason) }
