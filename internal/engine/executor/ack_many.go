package executor

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// A delivery only loses an attempt for an error that is known to be its own. If a whole call fails, its deliveries are
// limited to calls of half the size, until the one at fault is alone and the usual rules apply.

// verdict is what the worker records after a run.
type verdict struct {
	calls.Ending               // of the followers
	leader       result        // with the leader's own failure
	write        *record.Write // of the leader
}

// judge divides the result of a call between its deliveries.
func (e *Executor) judge(r result) verdict {
	if r.group == nil {
		return verdict{leader: r, write: e.writeOf(r)}
	}
	v := verdict{Ending: calls.Ending{Outcomes: calls.Outcomes{}}, leader: r}
	g, said := r.group, r.group.report.Load()
	succeeded := r.failure == nil && !r.release // a run that a stop has abandoned has no failure either
	switch {
	case said != nil && (succeeded || len(said.failures) > 0):
		e.judgeEach(&v, said)
		e.logUnrecorded(v, said)
	case !g.started.Load(), r.release, r.failure == nil:
		v.write = e.writeOf(r)
	case g.wasInterrupted():
		v.retryLeader(0, r.failure.Text)
	case r.failure.Deferred && !r.failure.Permanent && !r.failure.Cancelled && !r.failure.unclear:
		e.deferAll(&v)
	default:
		v.split()
	}
	return v
}

// judgeEach is for a call that has succeeded, except for the failures in the report.
func (e *Executor) judgeEach(v *verdict, said *report) {
	r := v.leader
	failures := said.failures
	ordered := r.receiver.Flow.Ordered
	blameless := r.release || r.group.wasInterrupted() || (r.failure != nil && r.failure.excused)

	v.leader.failure, v.leader.release = failures[0], r.release && failures[0] != nil
	v.Limit = r.group.half()
	switch f := failures[0]; {
	case f != nil && blameless:
		v.retryLeader(0, f.Text)
	case f.mayBeShared():
		v.split()
	default:
		v.write = e.writeOf(v.leader)
	}
	for i, d := range r.group.Followers {
		f := failures[i+1]
		if ordered && (f != nil || failures[0] != nil) { // a row can only block its key after a relay has claimed it
			return
		}
		if f != nil && blameless {
			continue
		}
		if f.mayBeShared() {
			v.Limited = append(v.Limited, d.ID)
			continue
		}
		d.Answer = said.answers[i+1]
		if write := e.writeOf(r.ofFollower(d, f)); write.FiresEvent() { // that can take minutes, which the others can't wait
			v.Limited, v.Limit = append(v.Limited, d.ID), 1
		} else {
			v.Outcomes[d.ID] = write.Ack
		}
	}
}

// logUnrecorded logs the first failure that no row records, because middleware doesn't see it either.
func (e *Executor) logUnrecorded(v verdict, said *report) {
	for i, d := range v.leader.group.Followers {
		if _, recorded := v.Outcomes[d.ID]; !recorded && said.failures[i+1] != nil {
			e.logOf(d).Warn("event failed in a call with others, and runs again without using up an attempt", "error", said.failures[i+1].Text)
			return
		}
	}
}

// mayBeShared reports whether another event of the call may have caused a failure, for example by using up the time.
func (f *failure) mayBeShared() bool {
	return f != nil && (f.unclear || (f.timedOut && !f.Permanent && !f.Cancelled && !f.Deferred && !f.Asked))
}

// ofFollower returns the result of a follower in the call of r.
func (r result) ofFollower(d *waybill.Delivery, f *failure) result {
	if !r.expires.IsZero() {
		r.expires = r.expires.Add(d.DueAt.Sub(r.delivery.DueAt))
	}
	return result{receiver: r.receiver, delivery: d, expires: r.expires, took: r.took, failure: f}
}

// deferAll gives all deliveries the same wait, so that they return together. Ordered ones wait behind the leader anyway.
func (e *Executor) deferAll(v *verdict) {
	r := v.leader
	if v.write = e.writeOf(r); v.write.Counts {
		v.split()
		return
	}
	if r.receiver.Flow.Ordered {
		return
	}
	for _, d := range r.group.Followers {
		ack := v.write.Ack
		ack.Message, ack.Answer = d.Claim(), ""
		v.Outcomes[d.ID] = ack
	}
}

// split is for an error that any of the deliveries may have caused.
func (v *verdict) split() {
	r := v.leader
	wait := r.receiver.Backoff.Wait(1, rand.Float64())
	switch f := r.failure; {
	case f.Permanent, f.Cancelled, f.unclear:
		wait = 0
	case f.Asked:
		wait = f.Wait
	}
	v.Ending = r.group.halved()
	v.retryLeader(wait, r.failure.Text+fmt.Sprintf(" (in a call with %d events, which will be split)", len(v.Limited)))
}

func (g *group) halved() calls.Ending {
	all := []int64{g.Leader.DeliveryID}
	for _, d := range g.Followers {
		all = append(all, d.ID)
	}
	return calls.Ending{Outcomes: calls.Outcomes{}, Limited: all, Limit: g.half()}
}

// half returns half the size of the call, rounded up.
func (g *group) half() int { return len(g.Followers)/2 + 1 }

// retryLeader makes the key wait, without using up an attempt.
func (v *verdict) retryLeader(wait time.Duration, text string) {
	wait = v.leader.untilExpiry(wait)
	ack := store.Ack{Message: v.leader.group.Leader, Status: waybill.Pending, Deferred: true, Wait: wait, Error: store.CleanText(text)}
	if !v.leader.receiver.Flow.Ordered {
		ack.Postpone = min(wait, longestPause)
	}
	v.write = &record.Write{Ack: ack, Receiver: v.leader.receiver}
}

// recordGroup reports whether it has recorded the leader's outcome too. If not, the caller does that in the usual way.
//
// A leader's success shares the transaction with its followers. If they came first, a kill could repeat an old event
// after newer ones, and if they came second, a relay could claim them in between.
func (e *Executor) recordGroup(r result, write *record.Write, ending calls.Ending) bool {
	g := r.group
	if !r.release && !write.FiresEvent() {
		ending.Outcomes[g.Leader.DeliveryID] = write.Ack
	}
	var recorded calls.Outcomes
	var err error
	refusals := 0
	record.Repeat(e.runs, func() bool {
		var outcomes calls.Outcomes
		if outcomes, err = g.End(e.writes, e.store, ending); len(outcomes) > 0 {
			recorded = outcomes // if the commit's answer is lost, the next try finds nothing left
		}
		if err == nil || errors.Is(err, calls.ErrLost) {
			return true
		}
		e.failures.Warn("outcomes of a call not recorded, trying again", "receiver", r.receiver.Key, "error", err)
		if sqldb.KindOf(err).OfRequest() {
			if refusals++; refusals == record.Tries { // the database may be refusing a single row
				ending, recorded = g.halved(), nil
			}
		}
		return refusals == 2*record.Tries
	})
	if err != nil && (recorded == nil || !e.succeeded(r.delivery)) {
		return false
	}
	ack, hasLeader := recorded[g.Leader.DeliveryID]
	if hasLeader {
		e.acked(r, ack)
	}
	for _, d := range g.Followers {
		if ack, ok := recorded[d.ID]; ok {
			byReceiver := record.Failure{Cancelled: ending.Outcomes[d.ID].Status == waybill.Cancelled}
			e.acked(r.ofFollower(d, &failure{Failure: byReceiver}), ack)
		}
	}
	return hasLeader
}
