//go:build system || soak

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
)

// record is a file to which all processes append. Its lines are in the order of their writes, and
// survive a kill. So it shows order and overlaps without the store and without a clock.
type record struct{ file func() (*os.File, error) }

type entry struct {
	Kind     string
	Process  int    `json:",omitempty"`
	Receiver string `json:",omitempty"`
	Event    int64  `json:",omitempty"`
	Key      string `json:",omitempty"`
	N        int    `json:",omitempty"` // the number of a posting in its account
	Taken    int64  `json:",omitempty"` // in microseconds; it identifies the run
	Expired  bool   `json:",omitempty"` // the run has ended after its lease, so no rule applies to it
}

// The kinds of entries. The test writes the last three before it acts.
const (
	started, restarted            = "started", "restarted" // the second follows a lost run, and spends no rate
	succeeded, failed, postponed  = "succeeded", "failed", "postponed"
	killing, retrying, cancelling = "killing", "retrying", "cancelling"
)

func openRecord(path string) *record {
	return &record{sync.OnceValues(func() (*os.File, error) {
		return os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	})}
}

// add begins with a line break, because a kill can cut the write before it.
func (r *record) add(e entry) {
	line, _ := json.Marshal(e) // cannot fail
	file, err := r.file()
	if err == nil {
		_, err = file.Write(append([]byte{'\n'}, line...))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "write the record:", err)
		os.Exit(3)
	}
}

func readRecord(path string) (entries []entry, err error) {
	text, err := os.ReadFile(path)
	for line := range bytes.Lines(text) {
		if e := (entry{}); json.Unmarshal(line, &e) == nil {
			entries = append(entries, e)
		}
	}
	return entries, err
}

type (
	keyOf      struct{ receiver, key string }
	deliveryOf struct {
		receiver string
		event    int64
	}
	runOf struct {
		deliveryOf
		taken int64
	}
)

func (e entry) delivery() deliveryOf { return deliveryOf{e.Receiver, e.Event} }
func (e entry) run() runOf           { return runOf{e.delivery(), e.Taken} }
func (e entry) starts() bool         { return e.Kind == started || e.Kind == restarted }
func (e entry) ends() bool           { return e.Kind == succeeded || e.Kind == failed || e.Kind == postponed }

// audit compares a record with the rules.
type audit struct {
	rules     map[string]waybill.Flow
	committed map[keyOf][]int64   // events, in the order of their commits
	cancelled map[deliveryOf]bool // the store has confirmed it
	entries   []entry

	broken map[string][]string // descriptions, by rule
}

// The rules that an audit checks.
const (
	outOfOrder, overlaps, strandedKeys = "out of order", "overlaps", "stranded keys"
	overConcurrency, overRate          = "over a concurrency", "over a rate"
	notCommitted                       = "runs of events that were not committed"
)

func (a audit) check() (broken map[string][]string) {
	a.broken = map[string][]string{}
	a.checkOrder()
	a.checkConcurrency()
	a.checkRates()
	return a.broken
}

func (a audit) report(rule, format string, args ...any) {
	a.broken[rule] = append(a.broken[rule], fmt.Sprintf(format, args...))
}

// expired returns the runs that have outlasted their lease, as on a machine that stands still.
func (a audit) expired() map[runOf]bool {
	runs := map[runOf]bool{}
	for _, e := range a.entries {
		if e.Expired {
			runs[e.run()] = true
		}
	}
	return runs
}

// checkOrder allows a start only if all earlier deliveries of its key are done, and no later one has
// started. With SkipFailed a failed delivery is done, and an operator's retry runs it late. With Latest, only
// the last delivery of a key must be done.
func (a audit) checkOrder() {
	places := map[deliveryOf]int{}
	for key, events := range a.committed {
		for place, event := range events {
			places[deliveryOf{key.receiver, event}] = place
		}
	}
	done, late, reached, expired := map[deliveryOf]bool{}, map[deliveryOf]bool{}, map[keyOf]int{}, a.expired()
	for _, e := range a.entries {
		rules, d, key := a.rules[e.Receiver], e.delivery(), keyOf{e.Receiver, e.Key}
		place, known := places[d]
		switch {
		case e.Kind == succeeded, e.Kind == failed && rules.SkipFailed, e.Kind == cancelling && a.cancelled[d]:
			done[d] = true
		case e.Kind == retrying && rules.SkipFailed:
			late[d] = done[d]
		case !e.starts():
		case !known:
			a.report(notCommitted, "%v: event %d", key, e.Event)
		case !rules.Ordered || late[d] || expired[e.run()]:
		case place < reached[key]:
			a.report(outOfOrder, "%v: event %d started after event %d", key, e.Event, a.committed[key][reached[key]])
		case rules.Latest:
			reached[key] = place
		default:
			for _, before := range a.committed[key][reached[key]:place] {
				if !done[deliveryOf{e.Receiver, before}] {
					a.report(outOfOrder, "%v: event %d started before event %d was done", key, e.Event, before)
				}
			}
			reached[key] = place
		}
	}
	for key, events := range a.committed {
		if a.rules[key.receiver].Latest {
			events = events[len(events)-1:]
		}
		if i := slices.IndexFunc(events, func(event int64) bool { return !done[deliveryOf{key.receiver, event}] }); i >= 0 {
			a.report(strandedKeys, "%v: event %d is not done", key, events[i])
		}
	}
}

// checkConcurrency counts the run of a killed process until the last entry about that process.
func (a audit) checkConcurrency() {
	last := map[int]int{}
	for i, e := range a.entries {
		last[e.Process] = i
	}
	open, expired := map[runOf]entry{}, a.expired()
	for i, e := range a.entries {
		if e.ends() {
			delete(open, e.run())
		}
		if e.starts() && !expired[e.run()] {
			open[e.run()] = e
			a.checkStart(e, open)
		}
		if last[e.Process] == i {
			maps.DeleteFunc(open, func(_ runOf, start entry) bool { return start.Process == e.Process })
		}
	}
}

func (a audit) checkStart(e entry, open map[runOf]entry) {
	whole, ofKey := 0, 0
	for _, other := range open {
		if other.Receiver == e.Receiver {
			whole++
			if other.Key == e.Key {
				ofKey++
			}
		}
	}
	above := func(runs int, l waybill.Limit) bool { return l.Concurrency > 0 && runs > l.Concurrency }
	switch rules := a.rules[e.Receiver]; {
	case rules.Ordered && ofKey > 1:
		a.report(overlaps, "%s: event %d started during another run of key %s", e.Receiver, e.Event, e.Key)
	case above(whole, rules.Limit) || above(ofKey, rules.PerKey):
		a.report(overConcurrency, "%s: event %d made %d runs, and %d of key %s", e.Receiver, e.Event, whole, ofKey, e.Key)
	}
}

// checkRates allows rate × T + 2 × Burst starts in each time T.
func (a audit) checkRates() {
	starts := map[keyOf][]int64{} // the empty key has those of the whole receiver
	for _, e := range a.entries {
		if e.Kind == started {
			for _, key := range []keyOf{{e.Receiver, ""}, {e.Receiver, e.Key}} {
				starts[key] = append(starts[key], e.Taken)
			}
		}
	}
	for key, times := range starts {
		l := a.rules[key.receiver].PerKey
		if key.key == "" {
			l = a.rules[key.receiver].Limit
		}
		slices.Sort(times)
		ahead := 0.0 // starts above the rate, in the worst time that ends with this start
		for i := 0; i < len(times) && l.Rate > 0; i++ {
			ahead = max(0, ahead-l.Rate*float64(times[i]-times[max(0, i-1)])/1e6) + 1
			if ahead > float64(2*l.Burst) {
				a.report(overRate, "%v: %.1f starts above the rate at %d µs", key, ahead, times[i])
			}
		}
	}
}

func TestAuditFindsEachFault(t *testing.T) {
	t.Parallel()
	at := func(kind string, event int64) entry {
		return entry{Kind: kind, Process: 1, Receiver: "r", Key: "k", Event: event, Taken: event}
	}
	run := func(event int64, outcome string) []entry { return []entry{at(started, event), at(outcome, event)} }
	ok1, ok2, ok3 := run(1, succeeded), run(2, succeeded), run(3, succeeded)
	together := []entry{at(started, 1), at(started, 2), at(succeeded, 1), at(succeeded, 2)}
	cancel, retry := []entry{at(cancelling, 2)}, []entry{at(retrying, 1)}
	ordered, skipping := waybill.Flow{Ordered: true}, waybill.Flow{Ordered: true, SkipFailed: true}
	latest := waybill.Flow{Ordered: true, Latest: true}
	for name, test := range map[string]struct {
		rules   waybill.Flow
		entries [][]entry
		want    []string
	}{
		"in order":            {ordered, [][]entry{run(1, postponed), ok1, run(2, failed), cancel, ok3}, nil},
		"swapped":             {ordered, [][]entry{ok2, ok1, ok3}, []string{outOfOrder}},
		"repeated late":       {ordered, [][]entry{ok1, ok2, ok1, ok3}, []string{outOfOrder}},
		"before the cancel":   {ordered, [][]entry{ok1, run(2, failed), ok3, cancel}, []string{outOfOrder}},
		"skipped and retried": {skipping, [][]entry{run(1, failed), ok2, retry, ok1, ok3}, nil},
		"replaced":            {latest, [][]entry{run(1, failed), retry, ok3}, nil},
		"stale after a retry": {latest, [][]entry{run(1, failed), ok3, retry, ok1}, []string{outOfOrder}},
		"last event lost":     {latest, [][]entry{ok2, run(3, failed)}, []string{strandedKeys}},
		"overlap":             {ordered, [][]entry{together, ok3}, []string{outOfOrder, overlaps}},
		"stranded":            {ordered, [][]entry{ok1, ok2}, []string{strandedKeys}},
		"rolled back":         {ordered, [][]entry{ok1, ok2, ok3, run(4, succeeded)}, []string{notCommitted}},
		"concurrency":         {waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}, [][]entry{together, ok3}, []string{overConcurrency}},
		"concurrency per key": {waybill.Flow{PerKey: waybill.Limit{Concurrency: 1}}, [][]entry{together, ok3}, []string{overConcurrency}},
		"rate":                {waybill.Flow{Limit: waybill.Limit{Rate: 1, Burst: 1}}, [][]entry{ok1, ok2, ok3}, []string{overRate}},
		"rate per key":        {waybill.Flow{PerKey: waybill.Limit{Rate: 1, Burst: 1}}, [][]entry{ok1, ok2, ok3}, []string{overRate}},
	} {
		broken := audit{
			rules: map[string]waybill.Flow{"r": test.rules}, entries: slices.Concat(test.entries...),
			committed: map[keyOf][]int64{{"r", "k"}: {1, 2, 3}}, cancelled: map[deliveryOf]bool{{"r", 2}: true},
		}.check()
		if diff := cmp.Diff(test.want, slices.Sorted(maps.Keys(broken))); diff != "" {
			t.Errorf("%s: broken rules (-want +got):\n%s", name, diff)
		}
	}
}
