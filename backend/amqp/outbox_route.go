package amqp

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"maps"
	"regexp"
	"time"

	"github.com/waybill-go/waybill"
)

// A queue without a leader blocks the whole channel, and a message without a permission closes it. If the
// Outbox simply repeated such a batch, one queue would stop all others. RabbitMQ does not name the queue
// that fails. So the Outbox keeps failures apart by route: the values of a message that select its queues.
// After a batch has failed, it publishes the messages alone until the route at fault is known. Then one
// message at a time tries that route, and the others of the route wait in the database, in a [line].
//
// So a line keeps a route's order, whereas this file protects the other messages: those on the same channel, and those of
// the healthy queues that get a copy with each retry for a full one. A full queue on the default exchange only needs a line.

const (
	longestRouteWait = time.Minute
	// waitEach spreads postponed messages, so that at most 200 of a route are due per second.
	waitEach = 5 * time.Millisecond
	// maxSimilar is how many failing routes may differ only in numbers. Further ones count as one
	// route, because keys like "order.17" would otherwise each fail alone.
	maxSimilar = 3
	// carefulFor is how long new routes are tried alone after a message has harmed a channel.
	carefulFor  = 2 * longestRouteWait
	forgetAfter = 2 * time.Hour // is longer than the backoff of a message
	maxAnswers  = 10_000
)

type routeID uint64

var (
	routeSeed = maphash.MakeSeed()
	numbers   = regexp.MustCompile(`[[:xdigit:]-]*\d[[:xdigit:]-]*`) // also UUIDs
)

// selector returns the key. Without a key it returns the headers, for exchanges that route by them.
func (d *delivery) selector() string {
	return fmt.Sprint(cmp.Or(d.key, d.Event.Headers["headers"]), d.Headers["CC"], d.Headers["BCC"])
}

func (d *delivery) route() routeID {
	return routeID(maphash.Comparable(routeSeed, [...]string{d.exchange, d.UserId, d.selector()}))
}

// family is the same for routes that differ only in numbers.
func (d *delivery) family() routeID {
	if d.exchange == "" { // each key is another queue
		return d.route()
	}
	pattern := numbers.ReplaceAllString(d.selector(), "0")
	return routeID(maphash.Comparable(routeSeed, [...]string{d.exchange, d.UserId, pattern, "family"}))
}

// route is the state of a route that has failed.
type route struct {
	family   routeID
	failures int       // in a row
	harmful  bool      // its messages block or close a channel, so first attempts wait too
	busy     bool      // a message waits for its confirm
	tryAt    time.Time // of the next message
	lastDue  time.Time // of the postponed messages
}

// postpone returns the delay for n messages.
func (r *route) postpone(n int) time.Duration {
	delay := max(time.Until(r.tryAt), time.Until(r.lastDue), waitEach)
	if r.busy {
		delay = max(delay, patience)
	}
	r.lastDue = time.Now().Add(delay + time.Duration(n)*waitEach)
	return delay
}

// routes decides how messages are published.
type routes struct {
	backoff      waybill.Backoff
	failed       map[routeID]*route
	answers      map[routeID]outcome // the last one of each route
	carefulUntil time.Time
	silentAt     time.Time // when a confirm was last missing
	size         sizeLimit
	queueLimits  queueLimits
}

func newRoutes(backoff waybill.Backoff) *routes {
	backoff.Max = min(backoff.Max, longestRouteWait)
	return &routes{backoff: backoff, failed: map[routeID]*route{}, answers: map[routeID]outcome{}, queueLimits: queueLimits{}}
}

// find returns the state of the message's route, or nil if it has not failed.
func (rs *routes) find(d *delivery) *route {
	if len(rs.failed) == 0 {
		return nil
	}
	id := d.route()
	if r := rs.failed[id]; r != nil || rs.answers[id] == confirmed {
		return r
	}
	return rs.failed[d.family()]
}

// add is find for a route that fails.
func (rs *routes) add(d *delivery) *route {
	id, family := d.route(), d.family()
	delete(rs.answers, id)
	if r := rs.failed[id]; r != nil {
		return r
	}
	similar := 0
	for _, r := range rs.failed {
		if r.family == family && (r.busy || r.failures > 0) {
			similar++
		}
	}
	if similar >= maxSimilar {
		id = family
	}
	if rs.failed[id] == nil {
		rs.failed[id] = &route{family: family, tryAt: time.Now()}
	}
	return rs.failed[id]
}

// closed returns the route of a message that has to wait, or nil. A full queue delays no first
// attempt, because other queues of the route accept it.
func (rs *routes) closed(d *delivery) *route {
	r := rs.find(d)
	if r == nil {
		return nil
	}
	awaitsTry := (r.harmful || d.Attempt > 1) && time.Now().Before(r.tryAt)
	if r.busy || awaitsTry {
		return r
	}
	return nil
}

func (rs *routes) harmful(d *delivery) bool {
	r := rs.find(d)
	return r != nil && r.harmful
}

// alone reports whether the message needs its answer before the next one is published.
func (rs *routes) alone(d *delivery) bool {
	switch {
	case d.suspect || rs.harmful(d) || rs.size.excludes(d):
		return true
	case d.Attempt > 1:
		return rs.answers[d.route()] != returned // a message without a queue leaves no copies
	}
	return time.Now().Before(rs.carefulUntil) && rs.answers[d.route()] == unsent
}

// patience returns how long other messages wait for d. It is short only after a missing confirm,
// because a busy server must not change the order.
func (rs *routes) patience(d *delivery) time.Duration {
	switch {
	case rs.harmful(d):
		return shortPatience
	case time.Since(rs.silentAt) < carefulFor:
		return patience
	}
	return confirmTimeout + pingTimeout
}

// suspectAll is for a batch that an unknown message has blocked or ended.
func (rs *routes) suspectAll() {
	clear(rs.answers)
	rs.beCareful()
}

func (rs *routes) beCareful() { rs.carefulUntil = time.Now().Add(carefulFor) }

// answered records that RabbitMQ has confirmed, refused or returned a message.
func (rs *routes) answered(d *delivery) {
	if rs.size.excludes(d) { // it has been raised
		rs.size = sizeLimit{}
	}
	if d.outcome == refused && d.Attempt > 1 && !d.hasOneQueue() {
		rs.fail(d)
	} else if r := rs.find(d); r != nil && (r.harmful || d.Attempt > 1) {
		r.failures = 0
		r.harmful = false
		r.tryAt = time.Now()
	}
	if len(rs.answers) >= maxAnswers {
		clear(rs.answers)
	}
	rs.answers[d.route()] = d.outcome
}

// fail closes the route of a message until its next try.
func (rs *routes) fail(d *delivery) *route {
	r := rs.add(d)
	r.failures++
	r.harmful = false
	r.tryAt = time.Now().Add(rs.backoff.Step(r.failures))
	return r
}

// failHarmfully is fail for a message that has blocked or closed its channel.
func (rs *routes) failHarmfully(d *delivery) {
	rs.fail(d).harmful = true
	rs.beCareful()
}

// forget removes the routes that no message has tried for long.
func (rs *routes) forget() {
	before := time.Now().Add(-forgetAfter)
	maps.DeleteFunc(rs.failed, func(_ routeID, r *route) bool { return !r.busy && r.tryAt.Before(before) })
}
