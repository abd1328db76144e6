package executor

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/many"
	"github.com/waybill-go/waybill/internal/feature/calls"
)

// passedDelay is the wait of an unordered delivery that only a newer release can run. Relays take as long as unableDelay
// to notice a release, so with that delay it would lead again and again, and the rest of its key would never run.
const passedDelay = time.Minute

// group is a call of a waybill.OnMany receiver with several deliveries. To the rest of the executor, it is the run of
// its leader. Package calls explains the terms.
type group struct {
	calls.Call
	deliveries []*waybill.Delivery // copies of the followers for the receiver, which may change them at any time
	ctx        context.Context     // of the run

	// A middleware can call the receiver on another goroutine, and the worker can stop waiting for it.
	started atomic.Bool
	report  atomic.Pointer[report] // nil until the receiver has returned
}

// report is what the receiver has said about each delivery. The leader has the index 0.
type report struct {
	failures map[int]*failure // only after waybill.Except
	answers  []string
}

// gather returns nil if the delivery runs on its own.
func (e *Executor) gather(r *result) *group {
	if r.receiver.MaxEvents <= 1 || (!r.expires.IsZero() && !time.Now().Before(r.expires)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(e.runs, r.delivery.Lease/2)
	defer cancel()
	call, err := calls.Gather(ctx, e.store, r.receiver, r.delivery)
	if err != nil {
		e.failures.Warn("events not gathered, so the call has only one", "receiver", r.receiver.Key, "error", err)
	}
	if len(call.Followers) == 0 {
		return nil
	}
	g := &group{Call: call}
	for _, d := range call.Followers {
		g.deliveries = append(g.deliveries, new(*d))
	}
	return g
}

func (g *group) followers() []*waybill.Delivery {
	if g == nil {
		return nil
	}
	return g.Followers
}

// bind returns the context for the middlewares, and the handler that they wrap. That handler adds the deliveries again,
// because followers must never succeed unseen, even if a middleware has replaced the context.
func (g *group) bind(ctx context.Context, leader *waybill.Delivery, receiver Handler) (context.Context, Handler) {
	g.ctx = ctx
	ledBy := func(d *waybill.Delivery) []*waybill.Delivery {
		return slices.Concat([]*waybill.Delivery{d}, g.deliveries)
	}
	return many.With(ctx, ledBy(leader)), func(ctx context.Context, leader *waybill.Delivery) error {
		g.started.Store(true)
		all := ledBy(leader)
		err := receiver(many.With(ctx, all), leader)
		said := &report{failures: map[int]*failure{}}
		if failed, ok := err.(*many.Failures); ok {
			for i, err := range failed.ByIndex {
				said.failures[i] = failureOf(ctx, err)
			}
		}
		for _, d := range all {
			said.answers = append(said.answers, d.Answer)
		}
		g.report.Store(said)
		return err
	}
}

// wasInterrupted reports whether an operator has cancelled one of the deliveries, which is no fault of the others.
func (g *group) wasInterrupted() bool { return errors.Is(context.Cause(g.ctx), waybill.ErrCancelled) }
