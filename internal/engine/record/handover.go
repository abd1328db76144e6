package record

import (
	"context"

	"github.com/waybill-go/waybill"
)

type handOverKey struct{ message waybill.Message }

// WithHandOver makes Worker.Deliver return before the outcome of the message is recorded. Deliver
// then stores a channel in recorded, which is closed afterwards.
func WithHandOver(ctx context.Context, message waybill.Message, recorded *<-chan struct{}) context.Context {
	return context.WithValue(ctx, handOverKey{message}, recorded)
}

// HandOver reports whether the caller of Worker.Deliver waits for the outcome itself.
func HandOver(ctx context.Context, message waybill.Message, recorded <-chan struct{}) bool {
	to, ok := ctx.Value(handOverKey{message}).(*<-chan struct{})
	if ok {
		*to = recorded
	}
	return ok
}
