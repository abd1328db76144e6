// Package planner tells you how many workers and how long a lease a load needs, in numbers, words and charts. The command
// size and the dashboard both ask through [Answer]. It has two models: a replay of recorded traffic, and the formulas of
// package sizing, which only need averages.
package planner

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/planner/replay"
)

// Answer replays the source's traffic if the request is about that, and otherwise calculates with averages.
func Answer(ctx context.Context, source Source, req Request) (*Report, error) {
	req.assumesReceivers = req.Live == nil && req.Given != nil && !req.gives("receiver-count")
	trace, err := req.read(ctx, source)
	if err != nil {
		return nil, err
	}
	if trace == nil {
		return fromAverages(req.averages(req.Wait))
	}
	var current *Report // a lane also gets advice on its leases and timeouts
	if req.Live != nil {
		if current, err = fromAverages(req.averages(0)); err != nil {
			return nil, err
		}
	}
	replayed, err := req.replay(trace, source.measured.Workers)
	if err != nil {
		return nil, err
	}
	return req.combine(current, replayed), nil
}

// Request is a question, and how it was asked. For a lane, start from [Source.Question].
type Request struct {
	Question
	Growth float64                 // multiplies the traffic; 0 means 1
	Given  func(input string) bool // reports whether the user has chosen an input, by the name of its flag; may be nil

	// CurrentLoad takes the report's slots and waits from the averages, and only puts the replay beside them. Scripts scale
	// their workers by the command's JSON, so last week's import must not change it unless they ask for a replay.
	CurrentLoad bool
	// Fallback lets the averages answer if the history is too short or can't be read. It gets the error of a failed read.
	Fallback func(error)
}

// With one of these inputs, a request is about another load than a lane has recorded.
var (
	LoadInputs = []string{"backlog", "arrivals", "outage", "within", "rate"}
	RunInputs  = []string{"run", "cv", "p50", "p99"}
)

func (req Request) gives(anyOf ...string) bool {
	return req.Given != nil && slices.ContainsFunc(anyOf, req.Given)
}

// HistoryError means that a lane's history is too short to replay, or can't be read.
type HistoryError struct{ error }

func (e HistoryError) Unwrap() error { return e.error }

// read returns the traffic to replay, or nil if the averages have to answer.
func (req Request) read(ctx context.Context, source Source) (*replay.Trace, error) {
	isOtherLoad := req.Live != nil && req.gives(slices.Concat(LoadInputs, RunInputs)...)
	if source.Traffic == nil || isOtherLoad {
		return nil, nil
	}
	switch trace, err := source.Traffic(ctx); {
	case err == nil:
		return trace, nil
	case req.Fallback == nil || errors.Is(err, replay.ErrExplained):
		return nil, HistoryError{err}
	case !errors.Is(err, replay.ErrTooFew):
		req.Fallback(err)
	}
	return nil, ctx.Err()
}

// averages returns the question with a goal for the wait, and without the measurements that the user's inputs overrule.
func (req Request) averages(wait time.Duration) Question {
	q := req.Question
	q.Wait, q.Load.Arrivals = wait, q.Load.Arrivals*cmp.Or(req.Growth, 1)
	if req.gives("arrivals") && req.gives("run", "p50") { // nothing comes from the history
		q.Missing = ""
	}
	if q.Live != nil && !req.gives("processes") { // teams add slots by adding workers, and each keeps some free
		q.Processes = 0
	}
	changesRate := q.Load.Workers > 0 && req.gives("slots", "run", "p50", "receiver-count", "processes", "worker-slots")
	if q.Live != nil && (changesRate || req.gives("rate")) {
		q.Load.Samples, q.Live.LowerBound = 0, false
		if !req.gives("rate") {
			q.Load.Drain = 0
		}
	}
	return q
}

func (req Request) replay(trace *replay.Trace, running Workers) (*Replay, error) {
	q := req.Question
	q.processesGiven, q.slotsGiven = req.gives("processes"), req.gives("slots")
	q.P50, q.P99 = 0, 0 // the trace has the run times
	if !req.gives("worker-slots") {
		q.Size = 0 // and the sizes of the workers
	}
	if !req.gives("rate-limit") {
		q.Load.RateLimit = 0 // and the receivers' own limits
	}
	p, err := newReplay(q, trace, cmp.Or(req.Growth, 1), running)
	if err == nil && trace.Other != nil {
		p.other, err = newReplay(q, trace.Other, p.Growth, running)
	}
	return p, err
}

// combine adds a replay to the report for the current load, which is nil for a file.
func (req Request) combine(current *Report, p *Replay) *Report {
	r := cmp.Or(current, &Report{question: p.question, onlyReplay: true})
	r.Replay, r.Doubt, r.Receivers = p, p.doubt(), withRunsOf(p.trace, r.Receivers)
	if !req.CurrentLoad || r.onlyReplay {
		r.WaitGoal, r.Slots, r.UsualWait, r.LongWait = p.Goal, p.Needed, p.UsualWait, p.LongWait
	} else if p.lacksWork() && !p.trace.HasRecent { // the averages come from the same history
		r.Slots = raised(r.Slots, r.question.Running)
	}
	return r
}
