package bridge_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
)

// troubleTime is the part of a scenario in which incidents begin and new keys arrive.
const troubleTime = 20 * time.Second

// scenario is a program and what happens to it. The same seed gives the same scenario.
type scenario struct {
	stockRelays bool
	random      *rand.Rand
	processes   int
	slots       int  // of each process
	sharedQueue bool // otherwise each process has a local queue
	receivers   []receiver
	steps       []step
}

type receiver struct {
	name, lane    string
	keys          keying
	ordered       bool
	latest        bool
	shares        bool // its rates, with all others that do
	limit, perKey limit
}

type keying string

const (
	noKeys   keying = "no keys"
	flowKeys keying = "Flow.Key"
	targets  keying = "targets"
)

// limit has its rate in runs a second. Zero sets no limit.
type limit struct {
	concurrency int
	rate        float64
	burst       int
}

const daily = 1.0 / (24 * 60 * 60)

// Receivers and operators choose among these limits.
var (
	receiverLimits = []limit{{}, {}, {}, {concurrency: 5}, {concurrency: 12}, {rate: 20, burst: 1}, {8, 40, 10}}
	keyLimits      = []limit{{}, {}, {}, {concurrency: 1}, {concurrency: 3}, {rate: 5, burst: 1}, {2, 10, 4}}
	dailyLimits    = []limit{{rate: daily, burst: 1}, {rate: daily, burst: 3}, {1, daily, 1}}
)

// party is a key of a receiver. Without a key, it is the whole receiver.
type party struct{ receiver, key string }

func (p party) String() string { return strings.TrimSuffix(p.receiver+"/"+p.key, "/") }

type step struct {
	at   time.Duration
	text string // empty for the steady load, which would hide the other steps
	do   func(*world)
}

// incident adds steps that begin at a time and concern a receiver.
type incident func(*scenario, time.Duration, *receiver)

var incidents = []incident{
	(*scenario).hang, (*scenario).slowDown, (*scenario).deferral, (*scenario).dailyRate, (*scenario).failures,
	(*scenario).manyHang, (*scenario).recovery, (*scenario).changeLimits, (*scenario).pause, (*scenario).interruption,
}

func newScenario(seed int, first incident) *scenario {
	s := &scenario{random: rand.New(rand.NewPCG(uint64(seed), 0))}
	s.processes, s.slots, s.sharedQueue = pick(s, 1, 1, 2), pick(s, 8, 10, 10, 16), pick(s, true, false)
	s.addReceiver("a", waybill.DefaultLane, pick(s, flowKeys, targets))
	for _, name := range []string{"b", "c"}[:pick(s, 0, 1, 2)] {
		s.addReceiver(name, pick(s, waybill.DefaultLane, "other"), pick(s, flowKeys, targets, noKeys))
	}
	first(s, s.between(0, 3*time.Second), &s.receivers[0])
	for range pick(s, 1, 2, 3) {
		r := &s.receivers[s.random.IntN(len(s.receivers))]
		pick(s, incidents...)(s, s.between(0, troubleTime/2), r)
	}
	s.alignMembers()
	s.addProbes()
	slices.SortStableFunc(s.steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return s
}

// alignMembers gives the receivers that share their rates those of the first, in case an incident has changed some.
func (s *scenario) alignMembers() {
	first := s.receivers[0]
	if first.limit.rate == 0 {
		first.limit = limit{rate: 20, burst: 1}
	}
	for i := range s.receivers {
		if r := &s.receivers[i]; r.shares {
			r.limit, r.perKey = r.limit.withRateOf(first.limit), r.perKey.withRateOf(first.perKey)
		}
	}
}

func (l limit) withRateOf(other limit) limit { return limit{l.concurrency, other.rate, other.burst} }

func (s *scenario) addReceiver(name, lane string, keys keying) {
	r := receiver{name: name, lane: lane, keys: keys, limit: pick(s, receiverLimits...)}
	if keys != noKeys {
		r.ordered = pick(s, true, false, false, false)
		r.perKey = r.allowed(pick(s, keyLimits...))
	}
	s.receivers = append(s.receivers, r)
}

// allowed removes the concurrency for a key of an ordered receiver, because Waybill refuses it.
func (r *receiver) allowed(perKey limit) limit {
	if r.ordered {
		perKey.concurrency = 0
	}
	return perKey
}

// addProbes adds the healthy work: single new keys, 20 new keys at once, and sometimes a quick receiver.
func (s *scenario) addProbes() {
	keyed := slices.DeleteFunc(slices.Clone(s.receivers), func(r receiver) bool { return r.keys == noKeys })
	probe := func(at time.Duration, p party) {
		s.steps = append(s.steps, step{at: at, do: func(w *world) { w.probe(p) }})
	}
	for at := time.Second; at < troubleTime; at += s.between(time.Second, 3*time.Second) {
		probe(at, s.newParty(new(pick(s, keyed...)), "new"))
	}
	at := s.between(troubleTime/2, troubleTime)
	for range 20 {
		probe(at, s.newParty(&s.receivers[0], "healthy"))
	}
	if pick(s, true, true, false) {
		s.receivers = append(s.receivers, receiver{name: "quick", lane: pick(s, waybill.DefaultLane, "other"), keys: noKeys})
		for at := time.Duration(0); at < troubleTime; at += time.Second {
			probe(at, party{receiver: "quick"})
		}
	}
}

// hang lets one or two keys hang, at once or after they were quick.
func (s *scenario) hang(at time.Duration, r *receiver) {
	for range pick(s, 1, 2) {
		p, quickFor := s.newParty(r, "hangs"), pick(s, 0, 300*time.Millisecond)
		s.behave(at, p, behavior{lasts: 20 * time.Millisecond})
		s.behave(at+quickFor, p, behavior{lasts: forever})
		s.fire(at, p, pick(s, 40, 250))
		if pick(s, true, false, false) {
			s.behave(at+s.between(2*time.Second, 8*time.Second), p, behavior{})
		}
		at += pick(s, 0, 2*time.Second)
	}
}

// manyHang lets four keys hang, each with a concurrency of 1.
func (s *scenario) manyHang(at time.Duration, r *receiver) {
	if r.keys != noKeys {
		r.perKey = r.allowed(limit{concurrency: 1})
	}
	for range 4 {
		p := s.newParty(r, "hangs")
		s.behave(at, p, behavior{lasts: forever})
		s.fire(at, p, 10)
	}
}

// recovery lets a destination with a rate hang for a moment. The runs that wait must not start together.
func (s *scenario) recovery(at time.Duration, r *receiver) {
	r.limit = limit{rate: 20, burst: 1}
	p := s.newParty(r, "recovers")
	s.behave(at, p, behavior{lasts: forever})
	s.fire(at, p, 60)
	s.behave(at+s.between(time.Second, 2*time.Second), p, behavior{})
}

// slowDown gives a key a backlog. Its runs are quick at first.
func (s *scenario) slowDown(at time.Duration, r *receiver) {
	p := s.newParty(r, "slow")
	s.behave(at, p, behavior{lasts: 10 * time.Millisecond})
	s.fire(at, p, 300)
	slow := pick(s, 200*time.Millisecond, 500*time.Millisecond, 4*time.Second)
	s.behave(at+pick(s, 0, 100*time.Millisecond), p, behavior{lasts: slow})
}

// deferral lets the destination of a key with a backlog ask for a wait.
func (s *scenario) deferral(at time.Duration, r *receiver) {
	p := s.newParty(r, "defers")
	if pick(s, true, false) { // a limit also keeps the queue short
		r.limit, r.perKey, r.ordered, r.latest = limit{}, limit{}, false, false
	}
	s.behave(at, p, behavior{lasts: 20 * time.Millisecond})
	s.fire(at, p, 300)
	refusal := behavior{lasts: pick(s, 0, 20*time.Millisecond, 300*time.Millisecond), err: waybill.Defer(deferTime)}
	s.behave(at+s.between(100*time.Millisecond, 400*time.Millisecond), p, refusal)
}

const deferTime = 10 * time.Second

// dailyRate interrupts the first runs of keys that may run once a day. One key has more work than that.
func (s *scenario) dailyRate(at time.Duration, r *receiver) {
	if r.keys == noKeys {
		r.limit = limit{rate: daily, burst: 25}
	} else {
		r.perKey = r.allowed(pick(s, dailyLimits...))
	}
	s.fire(at, s.newParty(r, "eager"), 10)
	var parties []party
	for i := range 30 {
		parties = append(parties, s.newParty(r, fmt.Sprintf("daily%d-", i)))
	}
	s.add(at, fmt.Sprintf("fire 1 for each of 30 keys of %s, with runs of 300ms", r.name), func(w *world) {
		for _, p := range parties {
			w.behave(p, behavior{lasts: 300 * time.Millisecond})
			w.fire(p, 1)
		}
	})
	at += s.between(0, 600*time.Millisecond)
	if r.keys != noKeys && pick(s, true, false) {
		s.setLimit(at, scope{party: party{r.name, "vip"}}, &limit{rate: 1, burst: 1})
	} else {
		pick(s, (*scenario).interruption, (*scenario).pause)(s, at, r)
	}
}

// failures lets some runs of a key fail. An operator then retries or cancels its deliveries.
func (s *scenario) failures(at time.Duration, r *receiver) {
	p := s.newParty(r, "fails")
	s.behave(at, p, behavior{lasts: 50 * time.Millisecond})
	s.fire(at, p, 30)
	at += s.between(0, 200*time.Millisecond)
	s.behave(at, p, behavior{err: pick(s, errors.New("503"), waybill.Permanent(errors.New("400")))})
	s.behave(at+100*time.Millisecond, p, behavior{lasts: 50 * time.Millisecond})
	for range 2 {
		at += s.between(0, 2*time.Second)
		if pick(s, true, false) {
			s.add(at, fmt.Sprint("retry the failed deliveries of ", p), func(w *world) { w.retry(p) })
		} else {
			s.add(at, fmt.Sprint("cancel the oldest unfinished delivery of ", p), func(w *world) { w.cancelOldest(p) })
		}
	}
}

// restlessKey lets only the latest event run. One key gets events all the time, while its runs fail, a process
// restarts, and an operator sends old events again.
func (s *scenario) restlessKey(at time.Duration, r *receiver) {
	r.ordered, r.latest = true, true
	r.perKey = r.allowed(r.perKey)
	p, end := s.newParty(r, "restless"), at+6*time.Second
	healthy := behavior{lasts: pick(s, 20*time.Millisecond, 300*time.Millisecond)}
	s.behave(at, p, healthy)
	for next := at; next < end; next += s.between(10*time.Millisecond, 300*time.Millisecond) {
		n := pick(s, 1, 1, 3, 12)
		s.steps = append(s.steps, step{at: next, do: func(w *world) { w.fire(p, n) }})
	}
	for range 2 {
		from := s.between(at, end)
		err := pick(s, errors.New("503"), waybill.Permanent(errors.New("400")), waybill.Defer(deferTime))
		s.behave(from, p, behavior{err: err})
		s.behave(from+500*time.Millisecond, p, healthy)
	}
	s.interruption(s.between(at, end), r)
	for _, when := range []time.Duration{s.between(at, end), end + deferTime + 2*time.Second} {
		s.add(when, fmt.Sprint("retry the oldest settled deliveries of ", p), func(w *world) { w.retryOldest(p) })
	}
}

// sharedRate gives all receivers the same rates, and backlogs of the same customers. An operator then changes one rate.
func (s *scenario) sharedRate(at time.Duration, first *receiver) {
	whole, perKey := pick(s, limit{rate: 20, burst: 1}, limit{8, 40, 10}), pick(s, limit{}, limit{rate: 5, burst: 1})
	for _, name := range []string{"d", "e"} {
		s.addReceiver(name, pick(s, first.lane, name), pick(s, flowKeys, targets))
	}
	s.receivers[len(s.receivers)-1].latest = s.receivers[len(s.receivers)-1].ordered
	for i := range s.receivers {
		r := &s.receivers[i]
		if r.name == "b" || r.name == "c" { // these keep their own limits
			continue
		}
		r.shares, r.limit, r.perKey = true, whole, perKey
		for customer := range 4 {
			s.fire(at, party{r.name, fmt.Sprint("customer", customer)}, 25)
		}
	}
	s.interruption(at+s.between(0, 5*time.Second), first)
	where := pick(s, scope{party: party{receiver: "d"}}, scope{party: party{"d", "customer0"}})
	s.setLimit(at+s.between(0, 5*time.Second), where, &limit{rate: 10, burst: 2})
}

// changeLimits changes one limit several times, alongside a backlog.
func (s *scenario) changeLimits(at time.Duration, r *receiver) {
	p := s.newParty(r, "busy")
	s.behave(at, p, behavior{lasts: pick(s, 20*time.Millisecond, 400*time.Millisecond)})
	s.fire(at, p, 150)
	where := scope{party: party{receiver: r.name}}
	if r.keys != noKeys {
		where = pick(s, where, scope{party: where.party, eachKey: true}, scope{party: p})
	}
	for range 4 {
		at += s.between(0, 3*time.Second)
		to := pick(s, receiverLimits...)
		if where.eachKey || where.key != "" {
			to = r.allowed(pick(s, slices.Concat(keyLimits, dailyLimits)...))
		}
		s.setLimit(at, where, pick(s, &to, &to, &to, nil))
	}
}

const longestPause = 2 * time.Second

func (s *scenario) pause(at time.Duration, r *receiver) {
	lane, name := r.lane, pick(s, r.name, "")
	s.add(at, fmt.Sprintf("pause lane %s, receiver %q", lane, name), func(w *world) { w.pause(lane, name) })
	s.add(at+s.between(0, longestPause), "resume", func(w *world) { w.resume(lane, name) })
}

// interruption restarts a process, or lets the shared queue refuse messages.
func (s *scenario) interruption(at time.Duration, _ *receiver) {
	if s.sharedQueue && pick(s, true, false) {
		s.add(at, "the queue refuses messages for 2s", func(w *world) { w.outage(2 * time.Second) })
		return
	}
	process := s.random.IntN(s.processes)
	s.add(at, fmt.Sprint("restart process ", process), func(w *world) { w.restart(process) })
}

func (s *scenario) fire(at time.Duration, p party, n int) {
	s.add(at, fmt.Sprintf("fire %d for %s", n, p), func(w *world) { w.fire(p, n) })
}

func (s *scenario) behave(at time.Duration, p party, b behavior) {
	s.add(at, fmt.Sprintf("runs of %s last %s and return %v", p, b.lasts, b.err), func(w *world) { w.behave(p, b) })
}

// setLimit resets the limit if to is nil.
func (s *scenario) setLimit(at time.Duration, where scope, to *limit) {
	s.add(at, fmt.Sprintf("set the limit of %s to %+v", where, to), func(w *world) { w.setLimit(where, to) })
}

func (s *scenario) add(at time.Duration, text string, do func(*world)) {
	s.steps = append(s.steps, step{at, text, do})
}

// newParty returns a key that no earlier step has used, or the receiver if it has no keys.
func (s *scenario) newParty(r *receiver, name string) party {
	if r.keys == noKeys {
		return party{receiver: r.name}
	}
	return party{r.name, fmt.Sprint(name, len(s.steps))}
}

func (s *scenario) receiver(name string) receiver {
	return s.receivers[slices.IndexFunc(s.receivers, func(r receiver) bool { return r.name == name })]
}

func pick[T any](s *scenario, choices ...T) T { return choices[s.random.IntN(len(choices))] }

func (s *scenario) between(from, to time.Duration) time.Duration {
	return (from + time.Duration(s.random.Int64N(int64(to-from)))).Truncate(time.Millisecond)
}

func (s *scenario) String() string {
	lines := []string{fmt.Sprintf("%d processes with %d slots each, shared queue: %t", s.processes, s.slots, s.sharedQueue)}
	for _, r := range s.receivers {
		lines = append(lines, fmt.Sprintf("receiver %+v", r))
	}
	for _, step := range s.steps {
		if step.text != "" {
			lines = append(lines, fmt.Sprintf("%8s %s", step.at, step.text))
		}
	}
	return strings.Join(lines, "\n")
}
