package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/text/quiet"
)

// Go cannot end a goroutine, so a receiver can continue after its context has ended. If its lease simply expired, a
// second run would start beside it, and a slow success would count as a crash. So the worker keeps the lease and waits.
// It cannot wait forever, because the delivery and its ordered key would never move again. In the end it abandons the
// run: it records an outcome in the receiver's place, and ignores what the receiver returns later. An abandoned run
// keeps its slot, which limits how many goroutines can pile up. A worker that stops abandons its runs too: see leave.

const (
	// lateAfter is when a receiver that ignores the end of its context is logged.
	lateAfter = 1500 * time.Millisecond
	// leastOverrun is how long the worker waits for a receiver with a shorter timeout, after its context has ended.
	leastOverrun = time.Minute
)

var errAbandoned = errors.New("the receiver did not return")

// extend keeps the lease of a run until stop is called. A run whose timeout fits into its lease needs that only if it
// continues after ctx has ended. An earlier extension would make a REPEATABLE READ transaction of the run fail.
func (w *Worker) extend(ctx context.Context, taken waybill.Taken, receiver *waybill.Receiver) (stop func()) {
	d := taken.Delivery
	keeping, cancel := context.WithCancel(context.WithoutCancel(ctx))
	kept := make(chan struct{})
	keep := func() {
		defer close(kept)
		log := quiet.Logger(w.logOf(d)) // an outage can fail an extension every second
		taken.Lease.Keep(keeping, w.store, func(err error) {
			if w.config.Hooks.Extended != nil {
				w.hook("Extended", func() { w.config.Hooks.Extended(d, err) })
			}
			if err != nil {
				log.Warn("lease not extended", "error", err)
			}
		})
	}
	// Most runs end long before their first extension, and need no goroutine.
	var prevent func() bool
	if receiver.Timeout > d.Lease {
		prevent = time.AfterFunc(min(time.Second, time.Until(taken.Lease.Deadline())-d.Lease/3*2), keep).Stop
	} else {
		// Most receivers return when ctx ends. The wait is a small part of the time that the lease has left in the
		// database, or half of it for a transaction.
		wait := min(d.Lease/100, 100*time.Millisecond)
		if receiver.RunTx != nil {
			wait = min(d.Lease/20, 2500*time.Millisecond)
		}
		prevent = context.AfterFunc(ctx, func() {
			if clock.Sleep(keeping, wait) {
				keep()
			} else {
				close(kept)
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		if !prevent() {
			<-kept
		}
	})
}

// awaitReceiver returns the result of a guard. d is the delivery as it was before the run.
func (w *Worker) awaitReceiver(ctx context.Context, r *result, d waybill.Delivery, ended <-chan error) error {
	began := time.Now()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	overrun := max(r.receiver.Timeout, leastOverrun)
	late, over := time.After(lateAfter), time.After(overrun)
	for r.abandoned == nil {
		select {
		case err := <-ended:
			return err
		case <-late:
			w.logOf(r.delivery).Warn("receiver is still running after its context has ended, and keeps its slot",
				"error", context.Cause(ctx))
		case <-over:
			err := fmt.Errorf("%w within %s after its context ended", errAbandoned, overrun)
			w.abandon(r, d, result{took: time.Since(began), failure: failureOf(ctx, err)})
		case <-w.leaving:
			w.abandon(r, d, result{took: time.Since(began), release: true, delay: exitWait})
		}
	}
	defer w.reports.Hanging(d.Receiver)() // no row shows the run any more
	return <-ended
}

// abandon records an outcome for a run whose receiver has not returned.
func (w *Worker) abandon(r *result, d waybill.Delivery, outcome result) {
	if r.rollBack != nil {
		r.rollBack() // frees its locks, which in SQLite block the outcome
	}
	r.stopExtending()
	outcome.receiver, outcome.delivery, outcome.lease = r.receiver, &d, r.lease
	outcome.expires = r.expires
	r.abandoned = w.ack(outcome)
}
