package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

const (
	// longestPause limits for how long a deferral pauses its receiver or key, because the other
	// deliveries may be for destinations without a limit.
	longestPause = 15 * time.Minute
	// maxAnswer limits what the history has of a destination's answer, in bytes.
	maxAnswer = 300
)

// ack records how a run ended. It works in the background, so that the slot does not wait
// for the commit. It returns a channel that is closed when it is done.
func (e *Executor) ack(r result) <-chan struct{} {
	if r.abandoned != nil {
		return r.abandoned
	}
	verdict := e.judge(r)
	r, write, followers := verdict.leader, verdict.write, verdict.Ending
	e.applyDeferral(r)
	done := make(chan struct{})
	stopKeeping := e.keepLease(r)
	limit := e.unacked
	if write.FiresEvent() {
		limit = e.unfired
	}
	e.backgroundWithin(limit, func() {
		defer close(done)
		defer stopKeeping()
		defer e.held.Delete(keyOf(r.delivery.Claim()))
		if r.group != nil && e.recordGroup(r, write, followers) {
			return
		}
		switch {
		case r.committed:
			e.acked(r, success(r.delivery))
		case r.lost:
			e.lost(r)
		case r.release:
			e.releaseRun(r)
		default:
			e.record(r, write)
		}
	})
	return done
}

// keepLease extends the lease of a finished run until stop is called, because an outcome can wait for longer than a
// lease, as behind a lock on the history. Most outcomes are recorded before the first extension.
func (e *Executor) keepLease(r result) (stop func()) {
	ctx, cancel := context.WithCancel(e.writes)
	keeping := time.AfterFunc(time.Until(r.lease.Deadline())/2, func() {
		for again := true; again; again = clock.Sleep(ctx, r.delivery.Lease/4) {
			e.extending <- struct{}{} // otherwise a locked table would cost a connection for each finished run
			_, _ = e.store.Extend(ctx, r.delivery.Claim(), r.delivery.Lease)
			<-e.extending
		}
	})
	return func() {
		keeping.Stop()
		cancel()
	}
}

func success(d *waybill.Delivery) store.Ack {
	return store.Ack{Message: d.Claim(), Status: waybill.Succeeded, Answer: shortAnswer(d)}
}

func shortAnswer(d *waybill.Delivery) string {
	return store.CleanText(d.Answer[:min(len(d.Answer), maxAnswer)])
}

// releaseRun releases the row of a run that does not count as an attempt.
func (e *Executor) releaseRun(r result) {
	d := r.delivery
	log := e.logOf(d)
	if r.err != nil {
		e.logUnable(log.With("error", r.err), "receiver did not run, row released", d.Receiver, r.delay)
	} else {
		log.Info("run cancelled by the stop, row released", "took", r.took.Round(time.Millisecond).String())
	}
	release := record.Release(d.Claim(), r.delay, r.err)
	release.Ran = r.err == nil
	e.awaitRelease(log, release)
}

// writeOf returns the outcome of a run, as record sends it.
func (e *Executor) writeOf(r result) *record.Write {
	if r.expired {
		return &record.Write{Ack: r.expiry()}
	}
	endedAt := r.delivery.ClaimedAt.Add(r.took) // by the database's clock
	if f := r.failure; f != nil && f.DeferredAs == store.Unavailable {
		f.Wait = e.outages.Wait(r.delivery, r.took)
	}
	write := &record.Write{Ack: outcome(r.receiver, r.delivery, r.failure, endedAt, rand.Float64()), Receiver: r.receiver}
	write.Postpone = e.postponement(r)
	write.Wait = r.untilExpiry(write.Wait)
	return write
}

func (e *Executor) record(r result, write *record.Write) {
	d := r.delivery
	write.Withheld = e.awaitTick(r) // otherwise the measured length of a run, and so the advised slots, would include it
	e.write(write, func() bool { return true })
	switch {
	case write.Err != nil:
		e.logOf(d).Error("outcome not recorded, the delivery runs again after its lease",
			"status", write.Status, "error", write.Err)
	case r.uncertain && e.succeeded(d):
		e.acked(r, success(d))
	case write.Lost:
		e.lost(r)
	default:
		e.acked(r, write.Ack)
		e.pauseReceiver(r, write.Ack)
	}
}

// postponement returns for how long a run defers its key.
func (e *Executor) postponement(r result) time.Duration {
	if !r.failure.slowsDown() || e.config.hasTasks(r.receiver.Lane) {
		return 0
	}
	return min(r.failure.Wait, longestPause)
}

// outcome turns the error of a run into what the row records. random is in [0, 1).
func outcome(receiver *waybill.Receiver, d *waybill.Delivery, f *failure, endedAt time.Time, random float64) store.Ack {
	if f == nil {
		return success(d)
	}
	ack := f.Outcome(receiver, d, endedAt, random)
	ack.Answer = shortAnswer(d)
	// GiveUpAfter can have passed in a pause. Short deferrals must not use up all attempts within seconds then.
	if ack.Counts && ack.Status == waybill.Pending {
		ack.Wait = max(ack.Wait, receiver.Backoff.Wait(d.Attempt, random))
	}
	return ack
}

// write repeats an outcome or a release until it is done, again returns false, or runs are cancelled.
func (e *Executor) write(write *record.Write, again func() bool) {
	try := func() bool {
		if write.FiresEvent() {
			e.writeWithEvent(write)
		} else {
			_, _ = e.records.do(write) // the write has its own error
		}
		return write.Done || !again()
	}
	record.Repeat(e.runs, try)
	// A stop still waits for a lock on the row of a run, because the run's last extension can hold it for a moment.
	locked := func() bool { return write.ClaimedBy == e.id && errors.Is(write.Err, record.ErrLocked) }
	if e.runs.Err() != nil && locked() {
		record.Repeat(e.writes, func() bool { return try() || !locked() })
	}
}

// writeWithEvent doesn't join the other outcomes, because they must not wait for the event.
func (e *Executor) writeWithEvent(write *record.Write) {
	e.events.Send(e.writes, e.store, write)
	if !write.Done && !errors.Is(write.Err, record.ErrLocked) {
		e.failures.Warn("failure and its event not recorded, trying again",
			"delivery_id", write.DeliveryID, "event", write.Receiver.OnFailure, "error", write.Err)
	}
}

func (e *Executor) writeBatch(writes []*record.Write) ([]struct{}, error) {
	record.Send(e.writes, e.store, writes)
	failed := slices.DeleteFunc(slices.Clone(writes), func(write *record.Write) bool {
		return write.Done || write.IsRelease() || errors.Is(write.Err, record.ErrLocked)
	})
	if len(failed) > 0 {
		e.failures.Warn("outcomes not recorded, trying again", "outcomes", len(failed), "error", failed[0].Err)
	}
	return make([]struct{}, len(writes)), nil
}

// succeeded reports whether the row has the success of a run, although its commit returned
// an error. The answer of a commit can be lost.
func (e *Executor) succeeded(d *waybill.Delivery) bool {
	rows, err := e.store.Lookup(e.writes, []int64{d.ID})
	return err == nil && len(rows) == 1 && rows[0].Status == waybill.Succeeded && rows[0].Message.Equal(d.Claim())
}

// acked counts and logs an outcome that is recorded.
func (e *Executor) acked(r result, ack store.Ack) {
	d := r.delivery
	if e.config.Hooks.Acked != nil {
		e.hook("Acked", func() { e.config.Hooks.Acked(d, ack) })
	}
	e.tally.Add(record.Tally(d.Receiver, ack))
	e.outages.Recorded(d, ack)
	if ack.Status == waybill.Succeeded {
		if e.log.Enabled(e.runs, slog.LevelDebug) {
			e.logOf(d).Debug("delivery succeeded")
		}
		return
	}
	log := e.logOf(d)
	switch ack.Status {
	case waybill.Failed:
		log.Error("delivery failed for good", "error", ack.Error)
		return
	case waybill.Cancelled:
		switch {
		case r.expired:
			log.Warn("delivery expired", "expires_after", r.receiver.ExpiresAfter.String())
		case r.failure != nil && r.failure.Cancelled:
			log.Info("delivery cancelled by its receiver", "error", ack.Error)
		default:
			log.Info("delivery cancelled by an operator", "took", r.took.Round(time.Millisecond).String())
		}
		return
	}
	log = log.With("max_attempts", d.MaxAttempts, "again_in", ack.Wait.Round(time.Millisecond).String(), "error", ack.Error)
	switch {
	case ack.Counts:
		log.Warn("delivery deferred for too long, so the attempt counts")
	case ack.DeferredAs == store.Snoozed:
		log.Debug("delivery snoozed")
	case ack.DeferredAs == store.Unavailable: // e.outages warns once a minute
		log.Debug("delivery waits for its destination")
	case ack.Deferred:
		log.Warn("delivery deferred")
	default:
		log.Warn("attempt failed")
	}
}

// lost reports an outcome that was not recorded, because another claim has the row.
func (e *Executor) lost(r result) {
	d := r.delivery
	if e.config.Hooks.Lost != nil {
		e.hook("Lost", func() { e.config.Hooks.Lost(d) })
	}
	e.logOf(d).Warn("lease lost, outcome not recorded: the worker could not extend it in time, or an operator freed the run",
		"lease", d.Lease.String(), "took", r.took.Round(time.Millisecond).String())
}

// pauseReceiver pauses the receiver of a deferral, so that its other deliveries do not
// meet the same limit. With targets, store.Ack.Postpone concerns only one key.
func (e *Executor) pauseReceiver(r result, ack store.Ack) {
	if !ack.Deferred || r.expired || !r.failure.slowsDown() || r.delivery.Target != "" || r.receiver.Targets != nil {
		return
	}
	reason := fmt.Sprintf("delivery %d: %s", r.delivery.ID, ack.Error)
	e.pause(r.receiver, min(r.failure.Wait, longestPause), store.Throttled, reason)
}

// pause pauses a receiver. A failure is logged by the batch, and the next delivery asks again.
func (e *Executor) pause(receiver *waybill.Receiver, length time.Duration, cause, reason string) {
	_, _ = e.pauses.do(store.PauseRequest{
		Lane: receiver.Lane, Receiver: receiver.Key, For: length, By: e.id, Reason: reason, Cause: cause,
	})
}

// pauseBatch pauses each receiver once, for the longest time.
func (e *Executor) pauseBatch(requests []store.PauseRequest) ([]struct{}, error) {
	longest := map[string]store.PauseRequest{}
	for _, request := range requests {
		if request.For > longest[request.Receiver].For {
			longest[request.Receiver] = request
		}
	}
	for receiver, request := range longest {
		if _, err := e.store.Pause(e.writes, request); err != nil {
			e.log.Warn("receiver not paused", "receiver", receiver, "for", request.For.String(),
				"cause", request.Cause, "error", err)
		}
	}
	return make([]struct{}, len(requests)), nil
}

// release frees the row of a message without a slot. It waits out only a short lock, as that of
// a relay's claim.
func (e *Executor) release(claim waybill.Message, delay time.Duration) error {
	write := record.Release(claim, delay, nil)
	tries := 0
	e.write(write, func() bool {
		tries++
		return tries < record.Tries && errors.Is(write.Err, record.ErrLocked)
	})
	return write.Err
}

// releaseLater frees a row without keeping the slot.
func (e *Executor) releaseLater(log *slog.Logger, claim waybill.Message, delay time.Duration) {
	e.releaseBecause(log, claim, delay, nil)
}

// releaseBecause is releaseLater with a reason for the row.
func (e *Executor) releaseBecause(log *slog.Logger, claim waybill.Message, delay time.Duration, reason error) {
	e.background(func() { e.awaitRelease(log, record.Release(claim, delay, reason)) })
}

// awaitRelease repeats a release, because a taken row would otherwise count as a lost run. One
// session can lock thousands of queued rows. So their messages are dropped when outcomes need the
// room, and relays send them again.
func (e *Executor) awaitRelease(log *slog.Logger, write *record.Write) {
	e.write(write, func() bool {
		return write.ClaimedBy == e.id || (e.stopping.Err() == nil && len(e.unacked) <= cap(e.unacked)/2)
	})
	if write.Err != nil {
		if write.Ran {
			e.stranded.Store(true)
		}
		log.Warn("row not released, it waits for its lease", "error", write.Err)
	}
}
