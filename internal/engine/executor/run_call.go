package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/many"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/store"
)

// call is a run of a waybill.OnMany receiver with several deliveries. Package calls explains the terms.
type call struct {
	calls.Call
	copies  []*waybill.Delivery // of the followers, for the receiver, which may change them at any time
	started atomic.Bool         // a middleware can call the receiver on another goroutine, or not at all
	// failures is nil unless the receiver has said how each delivery has fared, and the middlewares have agreed. The
	// first delivery has the index 0, and those that are missing have succeeded.
	failures map[int]*failure
}

// report is what the receiver of a call has returned.
type report struct {
	err        error
	failures   map[int]*failure // nil if err concerns the whole call
	hasSuccess bool
	answers    []string // of the followers
}

const swallowedError = "a middleware has swallowed an error that may only concern some events: %v"

var errNoResult = errors.New("the receiver or a middleware has panicked, or is still running")

// gather returns nil if the delivery runs on its own.
func (e *Executor) gather(r *run) *call {
	if r.receiver.MaxEvents <= 1 || r.isTrial || r.hasExpired() {
		return nil
	}
	ctx, cancel := context.WithTimeout(e.runs, r.delivery.Lease/2)
	defer cancel()
	gathered, err := calls.Gather(ctx, e.store, r.receiver, r.delivery)
	if errors.Is(err, calls.ErrExpired) {
		e.expireBehind(r, calls.Expiry.MakeRoom)
		gathered, err = calls.Gather(ctx, e.store, r.receiver, r.delivery)
	}
	if err != nil {
		e.failures.Warn("events not gathered, so the call has only one", "receiver", r.receiver.Key, "error", err)
	}
	if len(gathered.Followers) == 0 {
		return nil
	}
	c := &call{Call: gathered}
	for _, d := range c.Followers {
		c.copies = append(c.copies, new(*d))
	}
	return c
}

// expireBehind cancels the expired messages that wait behind a delivery. It logs one line, because there can be thousands.
func (e *Executor) expireBehind(r *run, expire func(calls.Expiry, context.Context) error) {
	ctx, cancel := context.WithTimeout(e.runs, r.delivery.Lease/4)
	defer cancel()
	count := 0
	err := expire(calls.Expiry{
		Store: e.store, Receiver: r.receiver, Leader: r.delivery, Ack: record.Expiry,
		Recorded: func(d *waybill.Delivery, ack store.Ack) {
			count++
			e.count(d, ack)
		},
	}, ctx)
	if count > 0 {
		e.log.Warn("deliveries expired", "receiver", r.receiver.Key, "count", count)
	}
	if err != nil {
		e.failures.Warn("not all expired deliveries are cancelled yet", "receiver", r.receiver.Key, "error", err)
	}
}

func (c *call) followers() []*waybill.Delivery {
	if c == nil {
		return nil
	}
	return c.Followers
}

// callWithMany runs the receiver inside the middlewares. It only returns a report that the middlewares agree with.
//
// A middleware may commit or roll back the receiver's work, depending on the error that it sees. So it sees nil if some
// events are going to succeed, and those only count if every middleware returns nil too. Looking at the outermost one is
// not enough, because it can swallow the error of another that has rolled back.
func (e *Executor) callWithMany(ctx context.Context, r *run, receiver Handler) (*report, error) {
	var latest atomic.Pointer[report]
	var objection atomic.Pointer[error] // since the receiver was last called
	var inside atomic.Int32             // middlewares that haven't returned
	run := protect(func(ctx context.Context, first *waybill.Delivery) error {
		objection.Store(&errNoResult)
		r.call.started.Store(true)
		said := r.call.ask(ctx, receiver, first, r.receiver.Flow.Ordered)
		latest.Store(said)
		objection.Store(nil)
		if said.hasSuccess {
			return nil
		}
		return said.err
	})
	for _, middleware := range slices.Backward(e.config.Middleware) {
		layer := middleware(run)
		run = func(ctx context.Context, d *waybill.Delivery) (err error) {
			inside.Add(1)
			defer inside.Add(-1)
			err = errNoResult // unless it returns
			defer func() {
				if err != nil {
					objection.Store(&err)
				}
			}()
			return layer(ctx, d)
		}
	}
	err := run(many.With(ctx, r.call.ledBy(r.delivery)), r.delivery)

	// They are read in this order because a middleware may have left the others running on another goroutine.
	started, unfinished, swallowed := r.call.started.Load(), inside.Load() > 0, objection.Load()
	if unfinished {
		swallowed = &errNoResult
	}
	switch said := latest.Load(); {
	case said != nil && len(said.failures) > 0 && !said.hasSuccess:
		return said, cmp.Or(err, said.err)
	case said != nil && len(said.failures) > 0 && err != nil:
		return nil, fmt.Errorf("%w (after %v)", err, said.err)
	case err != nil, !started:
		return nil, err
	case swallowed != nil:
		return nil, many.Unclear(swallowedError, *swallowed)
	case said.failures != nil, many.IsUnclear(said.err):
		return said, said.err
	default: // the receiver may have stopped at its error, before it reached the other events
		return nil, many.Unclear(swallowedError, said.err)
	}
}

func (c *call) ledBy(first *waybill.Delivery) []*waybill.Delivery {
	return slices.Concat([]*waybill.Delivery{first}, c.copies)
}

// ask calls the receiver. It adds the deliveries to ctx again, because followers must never succeed unseen, even if a
// middleware has replaced the context.
func (c *call) ask(ctx context.Context, receiver Handler, first *waybill.Delivery, ordered bool) *report {
	said := &report{err: receiver(many.With(ctx, c.ledBy(first)), first)}
	if said.err == nil {
		said.failures, said.hasSuccess = map[int]*failure{}, true
	} else if each, ok := said.err.(*many.Failures); ok {
		said.failures = map[int]*failure{}
		for i, err := range each.ByIndex {
			said.failures[i] = failureOf(ctx, err)
		}
		said.hasSuccess = len(each.ByIndex) <= len(c.copies) && (!ordered || each.First() > 0)
	}
	for _, d := range c.copies {
		said.answers = append(said.answers, d.Answer)
	}
	return said
}

// accept keeps a report for the judge.
func (c *call) accept(said *report) {
	c.failures = said.failures
	for i, d := range c.Followers {
		d.Answer = said.answers[i]
	}
}
