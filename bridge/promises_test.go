package bridge_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
)

// promises are those of docs/order.md and docs/concurrency-and-rates.md. Each returns the first violation in a record.
var promises = map[string]func(*record) error{
	"order":       orderedKeysRunInOrder,
	"latest":      onlyTheLatestEventRuns,
	"concurrency": concurrencyHolds,
	"rate":        rateBoundHolds,
	"shared rate": sharedBoundHolds,
	"allowance":   noAllowanceIsLost,
	"deferral":    deferralStopsItsKey,
	"hanging":     healthyKeysRunBesideHangingOnes,
	"backlog":     newKeyPassesABacklog,
	"delivery":    everythingIsDelivered,
}

var seeds = soak.Size(3, len(incidents))

// TestPromises plays random scenarios in simulated time, and checks each promise by what the receivers saw.
// To repeat seed 7, run `make soak PKG=./bridge RUN='Promises/seed=7$$'`. A seed fixes the scenario, but not the
// order of goroutines, so a failure can need several tries. WAYBILL_TEST_LONGER multiplies the number of seeds.
func TestPromises(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for seed := range soak.Longer(seeds) {
		first := incidents[seed%len(incidents)] // so a few seeds have them all
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { checkPromises(t, newScenario(seed, first)) })
	}
	for seed := range soak.Longer(latestSeeds) {
		t.Run(fmt.Sprint("latest=", seed), func(t *testing.T) { checkPromises(t, newScenario(seed, (*scenario).restlessKey)) })
	}
	for seed := range soak.Longer(sharedSeeds) {
		t.Run(fmt.Sprint("shared=", seed), func(t *testing.T) { checkPromises(t, newScenario(seed, (*scenario).sharedRate)) })
	}
}

// A stock relay only has the records, and has to keep the same promises.
func TestPromisesWithStockRelays(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	firsts := append(slices.Clone(incidents[:soak.Size(1, len(incidents))]), (*scenario).restlessKey, (*scenario).sharedRate)
	for seed, first := range firsts {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newScenario(seed, first)
			s.stockRelays, s.sharedQueue = true, true
			checkPromises(t, s)
		})
	}
}

// latestSeeds is the number of further scenarios with Flow.Latest.
var latestSeeds = soak.Size(1, 2)

// sharedSeeds is the number of further scenarios with Flow.SharedRate.
var sharedSeeds = soak.Size(1, 10)

func checkPromises(t *testing.T, s *scenario) {
	t.Parallel()
	defer func() {
		if t.Failed() {
			t.Log(s)
		}
	}()
	bubble.Test(t, func(t *testing.T) {
		r := play(t, s)
		for name, check := range promises {
			if err := check(r); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// A run of an ordered key starts after the previous one has ended, and after each earlier delivery has
// succeeded, was cancelled or can be replaced.
func orderedKeysRunInOrder(r *record) error {
	for p, calls := range r.callsByParty() {
		if p.key == "" || !r.receiver(p.receiver).ordered {
			continue
		}
		done := map[*delivery]bool{}
		for i, c := range calls {
			if i > 0 && c.start < calls[i-1].end {
				return fmt.Errorf("two runs of %s overlap at %s", p, c.start)
			}
			for _, earlier := range r.deliveries[:c.number] {
				if earlier.party == p && !done[earlier] && !earlier.cancelled && !r.receiver(p.receiver).latest {
					return fmt.Errorf("delivery %d of %s overtook delivery %d at %s", c.number, p, earlier.number, c.start)
				}
			}
			done[c.delivery] = c.err == nil
		}
	}
	return nil
}

// With Flow.Latest, a key never goes back to an older event. Its next event is the newest of those that were fired
// before its previous run ended, or a later one.
func onlyTheLatestEventRuns(r *record) error {
	for p, calls := range r.callsByParty() {
		if p.key == "" || !r.receiver(p.receiver).latest {
			continue
		}
		for i, c := range calls[1:] {
			previous := calls[i]
			if c.number < previous.number {
				return fmt.Errorf("%s went back from delivery %d to %d at %s", p, previous.number, c.number, c.start)
			}
			for _, newer := range r.deliveries[c.number+1:] {
				if newer.party == p && newer.fired < previous.end && !newer.cancelled {
					return fmt.Errorf("delivery %d of %s ran at %s instead of %d", c.number, p, c.start, newer.number)
				}
			}
		}
	}
	return nil
}

func TestPromisesOfLatestFindEachFault(t *testing.T) {
	t.Parallel()
	for want, numbers := range map[string][]int{"": {0, 2}, "went back": {2, 1}, "instead of 2": {0, 1, 2}, "succeeded is false": {1}} {
		r := &record{scenario: &scenario{receivers: []receiver{{name: "a", ordered: true, latest: true}}}}
		for number := range 3 {
			r.deliveries = append(r.deliveries, &delivery{party: party{"a", "key"}, number: number})
		}
		for i, number := range numbers {
			at := time.Duration(i) * time.Minute
			r.calls = append(r.calls, &seenCall{delivery: r.deliveries[number], start: at, end: at + time.Second})
			r.deliveries[number].succeeded = true
		}
		err := errors.Join(onlyTheLatestEventRuns(r), everythingIsDelivered(r))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("runs of %v: got %v, want %q", numbers, err, want)
		}
	}
}

// No run starts while its key or its receiver has as many runs as its concurrency.
func concurrencyHolds(r *record) error {
	for p, calls := range r.callsByParty() {
		var running []*seenCall
		for _, c := range calls {
			running = slices.DeleteFunc(running, func(other *seenCall) bool { return other.end <= c.start })
			running = append(running, c)
			most := loosest(r.limitsDuring(p, period{c.start, c.start})).concurrency
			if most > 0 && len(running) > most {
				return fmt.Errorf("%s has %d runs at %s, want at most %d", p, len(running), c.start, most)
			}
		}
	}
	return nil
}

// At most rate × T + 2 × burst runs start in any time T.
func rateBoundHolds(r *record) error { return startsAreBounded(r, r.callsByParty(), 2) }

// If n receivers share their rates, at most rate × T + (n + 1) × burst of their runs start, overall and for each key.
func sharedBoundHolds(r *record) error {
	together := map[party][]*seenCall{}
	for _, c := range r.calls {
		if r.receiver(c.receiver).shares {
			for _, p := range []party{{"a", ""}, {"a", c.key}} { // the first member stands for all
				together[p] = append(together[p], c)
			}
		}
	}
	return startsAreBounded(r, together, r.members()+1)
}

func startsAreBounded(r *record, callsByParty map[party][]*seenCall, bursts int) error {
	for p, calls := range callsByParty {
		for i, first := range calls {
			for n, last := range calls[i:] {
				l := loosest(r.limitsDuring(p, period{first.start, last.start}))
				if l.rate == 0 {
					break
				}
				const rounding = 1e-6
				if bound := l.rate*(last.start-first.start).Seconds() + float64(bursts*l.burst); float64(n+1) > bound+rounding {
					return fmt.Errorf("%s has %d starts from %s to %s, want at most %.1f", p, n+1, first.start, last.start, bound)
				}
			}
		}
	}
	return nil
}

// Only a run spends a rate. So a party can use its whole burst, even if its rate is one a day.
func noAllowanceIsLost(r *record) error {
	owed, starts := map[party]int{}, map[party]int{}
	for _, d := range r.mustRun() {
		if !d.cancelled && !r.receiver(d.receiver).shares { // another member can have used the burst
			owed[d.party]++
		}
	}
	for _, c := range r.calls {
		if c.start < r.lifted {
			starts[c.party]++
		}
	}
	for p, want := range owed {
		var hasRate bool
		for _, l := range r.limitsDuring(p, period{0, r.lifted}) {
			if l.rate > 0 {
				want, hasRate = min(want, l.burst), true
			}
		}
		if hasRate && starts[p] < want {
			return fmt.Errorf("%s has %d starts until %s, want at least %d", p, starts[p], r.lifted, want)
		}
	}
	return nil
}

// While a key is deferred, its destination gets at most one more call for each slot.
func deferralStopsItsKey(r *record) error {
	for p, calls := range r.callsByParty() {
		first := slices.IndexFunc(calls, func(c *seenCall) bool { return isDeferral(c.err) })
		if p.key == "" || first < 0 {
			continue
		}
		from, more := calls[first].end, 0
		for _, c := range calls[first+1:] {
			if c.start >= from && c.start < from+deferTime {
				more++
			}
		}
		if most := r.processes * r.slots; more > most {
			return fmt.Errorf("%s got %d calls after its Defer at %s, want at most %d", p, more, from, most)
		}
	}
	return nil
}

func isDeferral(err error) bool {
	var asked interface{ Retry() (time.Duration, bool) }
	if !errors.As(err, &asked) {
		return false
	}
	_, deferred := asked.Retry()
	return deferred
}

const healthyWait = 5 * time.Second

// A healthy key starts within 5 s alongside two keys that hang. More may hang if their concurrencies leave a slot.
func healthyKeysRunBesideHangingOnes(r *record) error {
	return probesStart(r, healthyWait, func(probe party, slow []party, during period) bool {
		if len(slow) <= 2 {
			return true
		}
		const spare = 2 // for idle lanes and receivers
		room := r.slots - spare
		for _, l := range r.limitsDuring(party{receiver: probe.receiver}, during) {
			room = min(room, cmp.Or(l.concurrency, room))
		}
		for _, p := range slow {
			if p.key != "" && r.receiver(p.receiver).ordered {
				room--
			} else {
				room -= cmp.Or(loosest(r.limitsDuring(p, period{0, during.to})).concurrency, r.slots)
			}
		}
		return room > 0
	})
}

// A new key starts within 2 s behind the backlog of another key or receiver, whatever the length of its runs.
func newKeyPassesABacklog(r *record) error {
	return probesStart(r, 2*time.Second, func(_ party, slow []party, _ period) bool { return len(slow) <= 1 })
}

// probesStart checks the wait of each probe to which a promise applies. None applies around a pause, a restart or
// an outage.
func probesStart(r *record, within time.Duration, applies func(probe party, slow []party, during period) bool) error {
	const resumeTime = 2 * time.Second
	for _, d := range r.probes {
		during := period{d.fired, d.fired + within}
		slow := r.slowParties(during)
		stopped := slices.ContainsFunc(r.stopped, period{during.from - resumeTime, during.to}.overlaps)
		waitsForOthers := r.receiver(d.receiver).shares // its rate is used up, whereas others' backlogs are soon gone
		if stopped || waitsForOthers || !applies(d.party, slow, during) {
			continue
		}
		if wait := r.firstStart(d) - d.fired; wait > within {
			return fmt.Errorf("%s was fired at %s and waited %s beside %v, want at most %s", d.party, d.fired, wait, slow, within)
		}
	}
	return nil
}

// In the end, each delivery has succeeded, unless an operator has cancelled it or a newer one can replace it.
func everythingIsDelivered(r *record) error {
	for _, d := range r.mustRun() {
		if d.succeeded == d.cancelled {
			return fmt.Errorf("delivery %d of %s: succeeded is %t, and cancelled is %t", d.number, d.party, d.succeeded, d.cancelled)
		}
	}
	return nil
}
