package bridge_test

import (
	"math"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
)

// Everything in these programs is slow, because simulated seconds are free, whereas events and requests cost CPU time.
// Only the proportions matter: a request is much shorter than a run, and a run is much shorter than a backoff.
const (
	requestTime = 100 * time.Millisecond // of each request to the store
	runTime     = time.Second            // of a call that succeeds with one event
	// Each further event adds one of these. Only with the second does a full call of OnMany end within the timeout.
	slowEventTime, quickEventTime = 100 * time.Millisecond, 10 * time.Millisecond

	pairSlots   = 10
	pairTimeout = 5 * time.Second
	pairBackoff = 10 * time.Second
	pairLease   = time.Minute
	pairExpiry  = 30 * time.Second
	pairSnooze  = 2 * time.Second
	rateGap     = 2 * time.Second // between two calls, with the option "rate"
)

// program has one receiver, a relay and a worker.
type program struct {
	many, inTx, ordered bool
	keys                int
	limit               waybill.Limit
	expiresAfter        time.Duration
	maxAttempts         int
	snoozes             bool // once for each event
	subscribes          bool
	quarantine          bool
	shares              bool // its rate with a rival, which always has a backlog

	eventTime time.Duration
}

type programOption struct {
	name string
	set  func(*program)
}

var programOptions = []programOption{
	{"OnMany", func(p *program) { p.many = true }},
	{"OnTx", func(p *program) { p.inTx = true }},
	{"order", func(p *program) { p.ordered = true }},
	{"keys", func(p *program) { p.keys = 4 }},
	{"rate", func(p *program) { p.limit.Rate = 1 / rateGap.Seconds() }},
	{"concurrency", func(p *program) { p.limit.Concurrency = 3 }},
	{"expiry", func(p *program) { p.expiresAfter = pairExpiry }},
	{"once", func(p *program) { p.maxAttempts = 1 }},
	{"snooze", func(p *program) { p.snoozes = true }},
	{"subscriber", func(p *program) { p.subscribes = true }},
	{"quarantine", func(p *program) { p.quarantine = true }},
	{"shared", func(p *program) { p.shares, p.limit.Rate = true, 1/rateGap.Seconds() }},
}

func programWith(options ...programOption) (name string, p program) {
	p.keys, p.eventTime = 1, slowEventTime
	var names []string
	for _, o := range options {
		names = append(names, o.name)
		o.set(&p)
	}
	return strings.Join(names, ","), p
}

// canBeDeclared is false for the one pair that the API refuses: a receiver is declared with either OnMany or OnTx.
func (p program) canBeDeclared() bool { return !p.many || !p.inTx }

// runsKeysSerially reports whether each key has one call at a time.
func (p program) runsKeysSerially() bool { return p.ordered || p.many }

func (p program) callTime(events int) time.Duration {
	return runTime + time.Duration(events-1)*p.eventTime
}

// resizeTime is what it costs to halve a full call twice, after which it ends within the timeout.
func (p program) resizeTime() time.Duration {
	switch {
	case !p.many || p.eventTime == quickEventTime:
		return 0
	case p.ordered:
		return 2 * (pairTimeout + longestBackoff)
	}
	return 2 * pairTimeout
}

func (p program) options() waybill.Options {
	options := waybill.Options{
		Timeout: pairTimeout, Lease: pairLease, Backoff: waybill.Backoff{Base: pairBackoff, Max: pairBackoff},
		ExpiresAfter: p.expiresAfter, MaxAttempts: p.maxAttempts, Subscribe: p.subscribes,
	}
	flow := waybill.Flow{Ordered: p.ordered, Limit: p.limit}
	if p.ordered || p.keys > 1 {
		flow.Key = waybill.KeyOf(func(j job) string { return j.Key })
	}
	if p.shares { // half of it is the rival's
		flow.SharedRate, flow.Limit.Rate = "crm", 2*p.limit.Rate
	}
	if flow.Key != nil || flow.Limit != (waybill.Limit{}) {
		options.Flow = &flow
	}
	return options
}

// traffic is a steady flow of events, which take turns among the keys.
type traffic struct {
	perSecond float64
	every     time.Duration // the events of this time are fired together
	// spare is how many more events a second one key could get without overloading the program.
	spare float64
	// quota is a number of calls in each quotaWindow that is enough for this traffic, but that a backlog exceeds.
	quota int
}

const waveEvery = 40 * time.Second

// halfCapacity returns half of the traffic that the program could handle.
func (p program) halfCapacity() traffic {
	const requestsPerCall = 4 // such as the claim, the take and the ack
	events, calls, parallel := 1, 1, pairSlots
	if p.many {
		events = 25 // halving a full call gives this size, which always ends within the timeout
	}
	if p.runsKeysSerially() {
		parallel = p.keys
	}
	if p.limit.Concurrency > 0 {
		parallel = min(parallel, p.limit.Concurrency)
	}
	cycle := p.callTime(events) + requestsPerCall*requestTime
	if p.snoozes {
		calls++
		cycle += requestsPerCall * requestTime
		if p.ordered {
			cycle += pairSnooze
		}
	}
	load := traffic{perSecond: float64(parallel*events) / cycle.Seconds() / 2, every: time.Second}
	if byRate := p.limit.Rate * float64(events) / float64(calls) / 2; byRate > 0 && byRate < load.perSecond {
		load = traffic{perSecond: byRate, every: waveEvery} // in waves, or no event would ever wait for the rate
	}
	const headroom = 1.5
	load.quota = int(math.Ceil(headroom * load.perSecond / float64(events) * quotaWindow.Seconds()))
	load.spare = load.perSecond
	if p.runsKeysSerially() {
		load.spare /= float64(p.keys)
	}
	return load
}
