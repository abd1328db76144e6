package truth

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/ops"
)

// verdict is what the status must say. The worst one of all work applies.
type verdict int

const (
	ok     verdict = iota
	either         // work is held up, but not yet for long
	notOK
)

func (v verdict) String() string { return [...]string{"must be OK", "either", "must not be OK"}[v] }

const (
	restartTime = 30 * time.Second // work may wait for a process that does not run
	patience    = 55 * time.Second // work may wait or fail while all processes run
	overdue     = 15 * time.Minute
	doneSoon    = 30 * time.Minute
	slack       = 90 * time.Second // of the status, because it reads heartbeats and the counts of whole minutes
)

// judgement is a verdict with its reason.
type judgement struct {
	verdict verdict
	cause   string
	work    *work
}

// judge returns what the status must say now. Call it at each tick, because it also records pauses and trouble.
func (s *scenario) judge() (worst judgement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	consider := func(w *work, v verdict, cause string) {
		if v > worst.verdict {
			worst = judgement{v, cause, w}
		}
	}
	if w := s.misspelled; w != nil {
		consider(w, after(w.dropped, 0), "misspelled row")
	}
	for _, r := range s.declared {
		if len(r.answers) == len(keys) {
			r.down = time.Now()
		}
		for _, w := range r.works {
			v, cause := w.judge()
			if consider(w, v, cause); v != ok {
				r.troubled = time.Now()
			}
		}
		if time.Since(r.troubled) <= slack {
			consider(nil, either, "recent trouble")
		}
	}
	return worst
}

// after returns the verdict for a state that becomes a problem when it has lasted for a time.
func after(since time.Time, length time.Duration) verdict {
	if time.Since(since) > length+slack {
		return notOK
	}
	return either
}

// judge applies the rule of OK to one work.
func (w *work) judge() (v verdict, cause string) {
	r := w.receiver
	if isUnplanned := r.style == delayed && (r.options.Subscribe || w.undeclared) && !r.isServed(); !w.owed() {
		if isUnplanned && w.due.After(time.Now()) { // only its own relay knows that it is not due
			return either, ""
		}
		return ok, ""
	}
	if w.schedule != nil && !w.fired { // a pause also skips the times that have been waiting for a relay
		if w.optional = w.schedule.schedulePaused && w.failures == 0; w.optional {
			return ok, ""
		}
		w.fired, _ = w.schedule.roles()
	}
	served := r.isServed() && (w.schedule == nil || w.schedule.isWhole())
	switch {
	case !w.dropped.IsZero():
		return after(w.dropped, 0), "failed for good"
	case r.paused[""], r.paused[w.Key], r.service.lanePaused:
		w.resumed = time.Now()
		// Only a relay can compute the times of a schedule, the receivers of a row, and keys and lanes.
		if !served && (w.schedule != nil || w.fromSQL || !r.paused[""]) {
			return either, ""
		}
		return ok, ""
	case time.Since(w.due) < restartTime:
		return ok, ""
	case w.running && w.failures == 0:
		return ok, ""
	case w.running:
		return either, ""
	}
	since := clock.Latest(w.due, w.resumed)
	switch {
	case !served && w.schedule != nil:
		return after(since, overdue), "schedule without a process"
	case !served:
		return after(since, overdue), "no process"
	case time.Since(w.due) < patience:
		return ok, ""
	case r.style == webhook && r.failingKeys()[w.Key]:
		return min(r.judgeEndpoints(), after(since, overdue)), "several endpoints down"
	case w.failures > 0:
		return after(since, overdue), "failed or lost runs"
	}
	return min(w.judgeBacklog(), after(since, overdue)), "never run, " + string(r.style)
}

// isServed reports whether a relay and a worker run that declare the receiver.
func (r *receiver) isServed() bool {
	return r.service.isWhole() && (r.service.deploying || slices.Contains(r.service.receivers, r))
}

// failingKeys returns the keys with owed work that has failed.
func (r *receiver) failingKeys() map[string]bool {
	failing := map[string]bool{}
	for _, w := range r.works {
		if w.owed() && w.failures > 0 {
			failing[w.Key] = true
		}
	}
	return failing
}

// judgeEndpoints excuses an endpoint that is down, if it is the only one or if others succeed.
func (r *receiver) judgeEndpoints() verdict {
	failing := r.failingKeys()
	otherSucceeds := func(w *work) bool { return !failing[w.Key] && time.Since(w.arrived) < overdue-slack }
	switch {
	case len(failing) == 1, slices.ContainsFunc(r.works, otherSucceeds):
		return ok
	case r.arrivals(overdue+slack) > 0:
		return either
	}
	return notOK
}

// judgeBacklog excuses work that waits behind a limit or in a backlog that will be done soon.
func (w *work) judgeBacklog() verdict {
	const span = 5 * time.Minute // over which the backlog must have shrunk
	r := w.receiver
	var waiting, added int
	runs := false
	for _, other := range r.works {
		if other.due.Sub(w.due) > patience && !other.arrived.IsZero() && (r.style != ordered || other.Key == w.Key) {
			return notOK // it was overtaken
		}
		if other.owed() {
			waiting++
		}
		if age := time.Since(other.due); age >= 0 && age < span+slack {
			added++
		}
		runs = runs || other.running
	}
	first, limited := w.ahead(), r.options.Flow != nil
	switch shrunk := r.arrivals(span-slack) - added; {
	case first != nil && first.failures > 0:
		return notOK
	case limited && runs && r.arrivals(patience) == 0: // the limit allows no other run
		return either
	case r.arrivals(2*slack) == 0:
		return notOK
	case shrunk > 0 && time.Duration(waiting)*span < time.Duration(shrunk)*doneSoon && r.arrivals(patience) > 0:
		return ok
	case limited || time.Duration(waiting)*span < 2*time.Duration(r.arrivals(span)-added)*doneSoon:
		return either
	}
	return notOK
}

// arrivals counts the recent successes.
func (r *receiver) arrivals(within time.Duration) (n int) {
	for _, w := range r.works {
		if time.Since(w.arrived) < within {
			n++
		}
	}
	return n
}

// isPlausible reports whether the receiver's destination could have caused a problem that names it.
func (r *receiver) isPlausible(p ops.Problem) bool {
	saysDown := strings.Contains(p.Text, r.name+" has been down") || slices.Contains(strings.Fields(p.Fix), "pause")
	switch {
	case time.Since(r.troubled) > slack:
		return false
	case saysDown:
		return time.Since(r.down) <= slack
	}
	return p.Kind != "throttled" || r.deferred
}

// isAboutSharedQueue reports whether a problem rightly says that several services use one queue. The status says so even
// before any work is held up.
func (s *scenario) isAboutSharedQueue(p ops.Problem) bool {
	return s.sharesQueue() && len(s.services) > 1 && p.Kind == "different_receivers" && strings.Contains(p.Text, "share the queue")
}

// isAboutDroppedEvent reports whether a problem rightly says that an event is still fired although nobody receives it any more.
func (s *scenario) isAboutDroppedEvent(p ops.Problem) bool {
	return s.dropped && p.Kind == "unmatched" && strings.Contains(p.Text, "named "+paid)
}
