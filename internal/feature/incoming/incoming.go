// Package incoming fires the rows that programs insert into table incoming, alongside the relays of a store.
//
// One transaction reads a batch of rows by id, fires them with FireAll and deletes them. So each row gives exactly
// one event, whenever a relay is killed. Only one such transaction runs at a time in a database, which keeps the order.
//
// While an application's transaction holds an ordered key or a dedupe key, the rows of that key wait, and other rows
// pass them. A subscriber counts as one key: see the rules of package subscription. From about 100 such keys or 10,000
// such rows on, all rows wait. In REPEATABLE READ or SERIALIZABLE, the application can get a serialization failure if it
// fires the same dedupe key as a batch, or the first event of the same ordered key.
//
// This file decides when to look. round.go chooses the size of each batch, and batch.go finds out what becomes of
// its rows. event.go checks a producer's values. table.go reads and changes the rows, and has the statements of a
// relay's poll.
package incoming

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/owner"
	"github.com/waybill-go/waybill/store"
)

// Firer fires the incoming rows of a store, for one relay.
type Firer struct {
	store store.Store
	lane  string
	log   *slog.Logger

	noticed  clock.Signal
	retryDue atomic.Bool

	waiting, failed *source
	logged          string // the error of the last look
}

// New does not connect.
func New(st store.Store, lane string, log *slog.Logger) *Firer {
	return &Firer{
		store:   st,
		lane:    lane,
		log:     log,
		noticed: clock.NewSignal(),
		waiting: &source{store: st, log: log, size: firstSize, warnedTwice: map[string]bool{}},
		failed:  &source{store: st, log: log, size: firstSize, retry: true, warnedTwice: map[string]bool{}},
	}
}

// Fires reports whether the relay fires rows. It does not if its lane has no receiver, or only that of an outbox. Its
// program may then lack the receivers of the events.
func (f *Firer) Fires() bool {
	takesEvents := func(r *waybill.Receiver) bool { return !stored.OfOutbox(r.Key) }
	return slices.ContainsFunc(f.store.Info().Registry.Receivers(f.lane), takesEvents)
}

// Notice makes Run look at the rows, if a poll has found some. It does not block.
func (f *Firer) Notice(work Work) {
	if work.RetryDue {
		f.retryDue.Store(true)
	}
	if work.Waiting || work.RetryDue {
		f.noticed.Send()
	}
}

// Run fires rows until ctx ends. It uses the database only after a Notice.
//
// Only one Firer of a store works in a process. The others pass their notices on, because the relay of that one
// polls seldom while its queue is down.
func (f *Firer) Run(ctx context.Context) {
	leader, leave := owner.Join(f.store, func() *atomic.Pointer[Firer] { return new(atomic.Pointer[Firer]) })
	defer leave()
	defer leader.CompareAndSwap(f, nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.noticed:
		}
		if !f.Fires() {
			continue
		}
		leader.CompareAndSwap(nil, f)
		retry := f.retryDue.Swap(false)
		if other := leader.Load(); other != f && other != nil {
			other.Notice(Work{Waiting: true, RetryDue: retry})
			continue
		}
		began := time.Now()
		switch f.look(ctx, retry) {
		case moreRows:
			f.noticed.Send()
		case lockedRows:
			f.noticed.Wait(ctx, max(lockedWait, time.Since(began)))
			f.noticed.Send()
		}
	}
}

// lockedWait is the shortest time before rows with a locked key are tried again, unless a Notice comes.
const lockedWait = 100 * time.Millisecond

// Once fires the rows that wait or are due again. It only logs failures, because deliveries must continue.
func (f *Firer) Once(ctx context.Context) {
	for more := f.Fires(); more; {
		more = f.look(ctx, true) == moreRows
	}
}

// look makes one round of the waiting rows, and with retry one of the failed rows.
func (f *Firer) look(ctx context.Context, retry bool) leftover {
	left, err := f.waiting.round(ctx)
	if retry {
		leftFailed, errFailed := f.failed.round(ctx)
		if leftFailed == moreRows {
			f.retryDue.Store(true)
			left = moreRows
		}
		err = errors.Join(err, errFailed)
	}
	switch {
	case err == nil:
		f.logged = ""
	case ctx.Err() == nil && err.Error() != f.logged:
		f.logged = err.Error()
		f.log.Error("firing incoming rows failed", "error", err)
	}
	return left
}
