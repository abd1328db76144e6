package bridge_test

import (
	"cmp"
	"slices"
	"time"
)

// record has what the application and the operators did, and what the receivers saw. It has nothing from
// Waybill's tables. All times count from the start of the scenario.
type record struct {
	*scenario
	deliveries []*delivery // in the order of their commits
	probes     []*delivery // quick runs of new keys, and of a quick receiver
	calls      []*seenCall // in the order of their starts
	changes    []change
	stopped    []period      // pauses, restarts and outages
	lifted     time.Duration // when an operator removed all limits
}

type delivery struct {
	party
	number               int
	event                int64
	fired                time.Duration
	succeeded, cancelled bool
}

// seenCall is one run of a receiver.
type seenCall struct {
	*delivery
	start, end time.Duration
	err        error
}

type period struct{ from, to time.Duration }

func (p period) overlaps(other period) bool { return p.from <= other.to && other.from <= p.to }

// scope is what an operator limits: a receiver, each of its keys, or one key.
type scope struct {
	party
	eachKey bool
}

func (s scope) String() string {
	if s.eachKey {
		return "each key of " + s.receiver
	}
	return s.party.String()
}

// change is a limit that an operator has set. A reset has none.
type change struct {
	at time.Duration
	scope
	to       *limit
	onlyRate bool // it was set for another receiver, with which this one shares its rates
}

// changeTime is the documented time in which a change of a limit takes effect.
const changeTime = 2 * time.Second

// mustRun returns the deliveries that nothing may replace.
func (r *record) mustRun() []*delivery {
	last := map[party]*delivery{}
	for _, d := range r.deliveries {
		last[d.party] = d
	}
	return slices.DeleteFunc(slices.Clone(r.deliveries), func(d *delivery) bool {
		return r.receiver(d.receiver).latest && d != last[d.party]
	})
}

// callsByParty has the calls of each key, and also all calls of each receiver.
func (r *record) callsByParty() map[party][]*seenCall {
	calls := map[party][]*seenCall{}
	for _, c := range r.calls {
		calls[c.party] = append(calls[c.party], c)
		if whole := (party{receiver: c.receiver}); c.party != whole {
			calls[whole] = append(calls[whole], c)
		}
	}
	return calls
}

// members returns how many receivers share their rates.
func (r *record) members() int {
	return len(slices.DeleteFunc(slices.Clone(r.receivers), func(other receiver) bool { return !other.shares }))
}

// limitAt returns the limit of a key, or of a whole receiver.
func (r *record) limitAt(p party, at time.Duration) limit {
	inForce := func(where scope, otherwise limit) limit {
		l := otherwise
		for _, c := range r.changes {
			switch to := *cmp.Or(c.to, &otherwise); {
			case c.scope != where || c.at > at:
			case c.onlyRate:
				l = l.withRateOf(to)
			default:
				l = to
			}
		}
		return l
	}
	declared := r.receiver(p.receiver)
	if p.key == "" {
		return inForce(scope{party: p}, declared.limit)
	}
	eachKey := scope{party: party{receiver: p.receiver}, eachKey: true}
	return inForce(scope{party: p}, inForce(eachKey, declared.perKey))
}

// limitsDuring returns every limit that can have had an effect in a period.
func (r *record) limitsDuring(p party, during period) []limit {
	during.from -= changeTime
	limits := []limit{r.limitAt(p, during.from)}
	for _, c := range r.changes {
		if during.overlaps(period{c.at, c.at}) {
			limits = append(limits, r.limitAt(p, c.at))
		}
	}
	return limits
}

// loosest returns a limit that allows all that any of the limits allows.
func loosest(limits []limit) limit {
	l := limits[0]
	for _, other := range limits[1:] {
		l = limit{looser(l.concurrency, other.concurrency), looser(l.rate, other.rate), looser(l.burst, other.burst)}
	}
	return l
}

func looser[T int | float64](a, b T) T {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}

// slowParties returns the parties with a slow or hanging run in a period.
func (r *record) slowParties(during period) (slow []party) {
	for _, c := range r.calls {
		if c.end-c.start > 50*time.Millisecond && during.overlaps(period{c.start, c.end}) && !slices.Contains(slow, c.party) {
			slow = append(slow, c.party)
		}
	}
	return slow
}

// firstStart returns forever for a delivery that never ran.
func (r *record) firstStart(d *delivery) time.Duration {
	for _, c := range r.calls {
		if c.delivery == d {
			return c.start
		}
	}
	return forever
}
