package executor

import (
	"cmp"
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
	report  atomic.Pointer[report] // nil unless the middlewares have returned, and agree with it
}

// report is what the receiver has said about each delivery. The leader has the index 0.
type report struct {
	err        error
	hasSuccess bool
	failures   map[int]*failure // only after waybill.Except
	answers    []string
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

// call runs the receiver inside the middlewares, and returns the error of the call.
//
// A middleware may commit or roll back the receiver's work, depending on the error that it sees. So it sees nil exactly
// if some events are going to succeed, and those only count once it has returned nil itself.
func (g *group) call(ctx context.Context, leader *waybill.Delivery, ordered bool, wrap func(Handler) Handler, receiver Handler) error {
	g.ctx = ctx
	ledBy := func(d *waybill.Delivery) []*waybill.Delivery {
		return slices.Concat([]*waybill.Delivery{d}, g.deliveries)
	}
	var latest atomic.Pointer[report]
	// It adds the deliveries again, because followers must never succeed unseen, even if a middleware has replaced ctx.
	err := wrap(func(ctx context.Context, leader *waybill.Delivery) error {
		g.started.Store(true)
		all := ledBy(leader)
		said := &report{err: protect(receiver)(many.With(ctx, all), leader), failures: map[int]*failure{}}
		said.hasSuccess = said.err == nil
		if failed, ok := said.err.(*many.Failures); ok {
			for i, err := range failed.ByIndex {
				said.failures[i] = failureOf(ctx, err)
			}
			said.hasSuccess = len(failed.ByIndex) < len(all) && (!ordered || failed.First() > 0)
		}
		for _, d := range all {
			said.answers = append(said.answers, d.Answer)
		}
		latest.Store(said)
		if said.hasSuccess {
			return nil
		}
		return said.err
	})(many.With(ctx, ledBy(leader)), leader)

	said := latest.Load()
	switch {
	case said == nil, err != nil && said.hasSuccess:
		return err
	case err == nil && !said.hasSuccess && len(said.failures) == 0:
		return many.Unclear("a middleware has swallowed an error that may only concern some events: %v", said.err)
	}
	g.report.Store(said)
	return cmp.Or(err, said.err)
}

// wasInterrupted reports whether an operator has cancelled one of the deliveries, which is no fault of the others.
func (g *group) wasInterrupted() bool { return errors.Is(context.Cause(g.ctx), waybill.ErrCancelled) }
