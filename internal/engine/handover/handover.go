// Package handover lets the Asynq Outbox give a message to a worker without waiting for the ack. Package worker sets
// the function, and so exports nothing for this.
package handover

import (
	"context"

	"github.com/waybill-go/waybill"
)

// Deliver is the method Deliver of a *worker.Worker, but returns before the outcome is recorded. The channel is closed
// after that. It is nil if nothing has run.
var Deliver func(ctx context.Context, worker any, message waybill.Message) (recorded <-chan struct{}, err error)
