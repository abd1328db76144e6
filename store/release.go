package store

import "context"

// NotRun begins the last error of a row that a worker has released because it could not run it.
const NotRun = "not run: "

type reasonKey struct{}

// WithReason returns the context for a release that sets the last error of its rows. The history
// gets no entry, because such a release can repeat for days.
func WithReason(ctx context.Context, reason string) context.Context {
	return context.WithValue(ctx, reasonKey{}, reason)
}

// Reason returns the text of WithReason. If it is empty, released rows keep their last errors.
func Reason(ctx context.Context) string {
	reason, _ := ctx.Value(reasonKey{}).(string)
	return CleanText(reason)
}
