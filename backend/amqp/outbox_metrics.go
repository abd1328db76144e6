package amqp

import (
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// Metrics observes the work of an Outbox. The Collector of package metrics implements it for Prometheus.
type Metrics interface {
	RelayHooks(lanes ...string) relay.Hooks
	WorkerHooks() worker.Hooks
}

// observer calls a worker's hooks for the sender, whose lock protects it. A run lasts from the take until RabbitMQ has
// answered the batch. A message that is only postponed or released hasn't run. The zero value does nothing.
type observer struct {
	hooks      worker.Hooks
	log        *slog.Logger
	unrecorded map[*record.Write]*waybill.Delivery
}

func newObserver(hooks worker.Hooks, log *slog.Logger) observer {
	return observer{hooks, log, map[*record.Write]*waybill.Delivery{}}
}

func (o observer) taken(t waybill.Taken) {
	defer o.survivePanic()
	switch d := t.Delivery; {
	case d == nil && o.hooks.Refused != nil:
		o.hooks.Refused(t, 0) // it doesn't occupy a slot
	case d != nil && o.hooks.Taken != nil:
		o.hooks.Taken(d, d.ClaimedAt.Sub(d.EnqueuedAt))
	}
}

func (o observer) ran(d *delivery, outcome *record.Write) {
	defer o.survivePanic()
	if o.unrecorded != nil {
		o.unrecorded[outcome] = d.Delivery
	}
	if o.hooks.Ran != nil {
		o.hooks.Ran(d.Delivery, time.Since(d.takenAt), d.err)
	}
}

// written takes any write that is done.
func (o observer) written(write *record.Write) {
	defer o.survivePanic()
	d := o.unrecorded[write]
	delete(o.unrecorded, write)
	switch lost := write.Lost || write.Err != nil; {
	case d == nil:
	case lost && o.hooks.Lost != nil:
		o.hooks.Lost(d)
	case !lost && !write.IsRelease() && o.hooks.Acked != nil:
		o.hooks.Acked(d, write.Ack)
	}
}

func (o observer) survivePanic() {
	if value := recover(); value != nil {
		o.log.Warn("hook failed", "error", value)
	}
}
