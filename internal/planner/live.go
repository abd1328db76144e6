package planner

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// questionOf returns the question for a running lane. Its backlog is all that waits for a slot.
func questionOf(name string, m ops.Measurement, declared *waybill.Registry, since time.Time) Question {
	week := coverage.Of(m)
	if week != nil && week.IsUnusable() { // the runs that are left say nothing about the others
		m.Attempts, m.Limits = nil, strings.TrimSpace(week.Missing+"\n"+m.Limits)
	}
	live := &Lane{
		Lane: name, Observed: sizing.Observe(m.Running), Limits: m.Limits, AtLimit: m.AtLimit, NoWindow: m.NoWindow,
	}
	q := Question{Load: live.Load, Live: live, Running: m.Slots}
	if week != nil && (!week.HasRecent || week.IsUnusable()) {
		q.Missing = week.Missing
	}
	q.Load.Backlog, q.Load.Arrivals, q.Load.Lease = live.Queued+live.Due, live.Arrivals, m.Lease
	if m.Slots > 0 && q.Load.Drain*q.Load.Run.Seconds() > 1.1*float64(m.Slots) { // workers have stopped since
		q.Load.Drain, q.Load.Samples = 0, 0
	}
	if m.AsynqQueue == "" { // an Outbox leaves the slots to Asynq
		q.Processes, q.Receivers = m.Workers, m.Receivers
		q.Size = int(math.Ceil(float64(m.Slots) / float64(max(1, m.Workers))))
	}
	if m.Limited.Receiver != "" {
		q.limitTo(m)
	}
	q.receivers = receiversOf(m, declared, since)
	return q
}

// receiversOf returns the advice for each receiver that has run.
func receiversOf(m ops.Measurement, declared *waybill.Registry, since time.Time) (all []Receiver) {
	week, byKey := coverage.Of(m), map[string]Receiver{}
	for _, attempt := range m.Attempts {
		if r := byKey[attempt.Receiver]; !attempt.TakenAt.IsZero() {
			r.Runs, r.Longest = r.Runs+1, max(r.Longest, attempt.EndedAt.Sub(attempt.TakenAt).Seconds())
			byKey[attempt.Receiver] = r
		}
	}
	if week != nil {
		lacksOlder := week.SkipsOlder && !since.IsZero() && m.Now.Sub(since) > coverage.Week+time.Hour
		for _, account := range week.Accounts {
			r := byKey[account.Key]
			r.Runs, r.Longest = max(r.Runs, int(account.Total.Runs)), max(r.Longest, account.Total.Longest)
			r.lacksRuns = !account.IsComplete || lacksOlder
			byKey[account.Key] = r
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		r := byKey[key]
		if r.Runs == 0 || stored.OfOutbox(key) { // an Outbox has other options
			continue
		}
		for _, count := range m.Counts {
			if count.Receiver == key && count.Status == waybill.Running && !count.Oldest.IsZero() {
				r.Longest = max(r.Longest, m.Now.Sub(count.Oldest).Seconds())
			}
		}
		r.Receiver = key
		if own := declared.Receiver(key); own != nil {
			r.Declared, r.declaredTimeout, r.isInTx = own.Lease.Seconds(), own.Timeout.Seconds(), own.TxType != ""
		}
		r.advise()
		all = append(all, r)
	}
	return all
}

// withRunsOf adds the runs that a trace has seen, because it looks through more of a large history than a measurement.
func withRunsOf(trace *replay.Trace, measured []Receiver) []Receiver {
	all := slices.Clone(measured)
	for i := range all {
		r := &all[i]
		if seen, ok := trace.Runs[r.Receiver]; ok {
			r.Runs, r.Longest = max(r.Runs, seen.Count), max(r.Longest, seen.Longest)
			r.lacksRuns = r.lacksRuns && !seen.IsComplete
			r.advise()
		}
	}
	return all
}

// limitTo makes it the question for the receiver whose limit decides the speed of the lane.
func (q *Question) limitTo(m ops.Measurement) {
	ofOthers := func(attempt store.Attempt) bool { return attempt.Receiver != m.Limited.Receiver }
	m.Attempts = slices.DeleteFunc(slices.Clone(m.Attempts), ofOthers)
	own, limit := sizing.Observe(m.Running), m.Limited.Limit
	q.Load.RateLimit = limit.Rate
	if own.Load.Run == 0 {
		return
	}
	if byRuns := float64(limit.Concurrency) / own.Load.Run.Seconds(); byRuns > 0 {
		q.Load.RateLimit = min(byRuns, cmp.Or(limit.Rate, byRuns))
	}
	q.Load.Backlog, q.Load.Run, q.Load.CV, q.Load.Arrivals = m.Limited.Due, own.Load.Run, own.Load.CV, own.Arrivals
	q.Load.Drain, q.Load.Samples, q.Live.LowerBound = 0, 0, false // the measured rate may be that of the limit
}

// SlotTime returns how much of the slots' time one delivery of a measured lane takes. That is the run time, unless the
// lane couldn't use its slots during a backlog, for example because other lanes share them.
func SlotTime(measured Question) time.Duration {
	load := measured.Load
	slots := float64(measured.usable(load.Workers))
	if load.Samples == 0 || measured.Live.LowerBound || load.Drain*load.Run.Seconds() >= reliedOn*slots {
		return load.Run
	}
	return time.Duration(slots / load.Drain * float64(time.Second))
}

// Receiver is the advice for the options of a receiver.
type Receiver struct {
	Receiver string  `json:"receiver"`
	Runs     int     `json:"runs"`
	Longest  float64 `json:"longest_run_seconds"`
	Lease    float64 `json:"lease_seconds,omitempty"` // to use; the same as Declared unless that is too short
	Timeout  float64 `json:"timeout_seconds,omitempty"`
	Declared float64 `json:"declared_lease_seconds,omitempty"` // if this program declares the receiver

	declaredTimeout float64
	isInTx          bool
	lacksRuns       bool // so a longer one than Longest is possible
}

const (
	enoughRuns  = 30
	timeoutRuns = 3  // a timeout is this many times the longest run
	timeoutStep = 30 // seconds
)

// advise sets Timeout. Unless all runs were seen, it never shortens it, and so it has to know what it is.
//
// The lease stays as it is, because workers extend it. Only a run in a transaction has to fit into its lease.
func (r *Receiver) advise() {
	r.Lease, r.Timeout = 0, 0
	if r.Runs < enoughRuns || (r.lacksRuns && r.Declared == 0) {
		return
	}
	r.Lease, r.Timeout = r.Declared, r.leastTimeout()
	if r.lacksRuns {
		r.Timeout = max(r.Timeout, r.declaredTimeout)
	}
	if r.isInTx {
		r.Lease = max(r.Lease, r.Timeout)
	}
}

func (r Receiver) leastTimeout() float64 {
	return timeoutStep * max(1, math.Ceil(timeoutRuns*r.Longest/timeoutStep))
}

func (r Receiver) lines() []string {
	if r.lacksRuns {
		return []string{
			r.Receiver + ": Don't shorten its Timeout, because Waybill has only seen some of its runs.",
			fmt.Sprintf("Those took up to %s, which calls for a Timeout of at least %s.", Short(r.Longest), Span(r.leastTimeout())),
		}
	}
	if r.Timeout == 0 {
		return []string{fmt.Sprintf("%s: Waybill needs %d runs to recommend a Timeout, and has seen %d.", r.Receiver, enoughRuns, r.Runs)}
	}
	advice := fmt.Sprintf("%s: Use a Timeout of %s.", r.Receiver, Span(r.Timeout))
	if r.Lease > r.Declared {
		advice += " Make its Lease just as long, because it runs in a transaction."
	}
	return []string{advice, fmt.Sprintf("The longest of %s runs took %s.", Count(r.Runs), Short(r.Longest))}
}
