package replay

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// The calls of a waybill.OnMany receiver can't be replayed like other runs, because they depend on the slots: the longer
// a call waits, the more events it gets, and the fewer calls there are. More traffic mostly makes them larger, too. So
// this file turns the recorded calls back into events, and gathers those again as if slots were always free. A replay
// then joins the calls that wait for a slot.
//
// The trace only has each call's first event. But that is the first one after the previous call has started, so the gap
// between the two shows how fast the key's events arrive. A call is assumed to take as long whatever its size.

const (
	// mostPieces is into how many equal parts the events of a call are divided, unless they need more calls than that.
	mostPieces = 8
	// nearbyCalls on each side of a call decide how fast its events have arrived.
	nearbyCalls = 4
)

// isCall reports whether a job is the first run of a call, for which events have gathered.
func (t *Trace) isCall(job *Job) bool {
	return job.Key != 0 && job.Kind != Retry && t.Receivers[job.Receiver].Rules.MaxEvents > 1
}

// regather returns the calls that a multiple of the events would need.
func (t *Trace) regather(calls []Job, growth float64) (gathered []Job) {
	slices.SortFunc(calls, func(a, b Job) int {
		return cmp.Or(cmp.Compare(a.start(), b.start()), cmp.Compare(a.Due, b.Due))
	})
	for i, receiver := range t.Receivers {
		byKey := map[int32][]Job{}
		for _, call := range calls {
			if int(call.Receiver) == i {
				byKey[call.Key] = append(byKey[call.Key], call)
			}
		}
		var keys [][]Job
		delay := delayOf(byKey)
		for _, key := range slices.Sorted(maps.Keys(byKey)) {
			keys = append(keys, piecesOf(byKey[key], float64(receiver.Rules.MaxEvents), delay, growth, len(calls)))
		}
		gathered = append(gathered, gather(keys, receiver, delay)...)
	}
	return gathered
}

// delayOf estimates Options.Delay, for which a call's first event waits before it is due. No gap can be shorter, except
// after a call that was full.
func delayOf(byKey map[int32][]Job) float64 {
	var gaps []float64
	for _, calls := range byKey {
		for i := 1; i < len(calls); i++ {
			if gap := calls[i].Due - calls[i-1].start(); gap >= 0 {
				gaps = append(gaps, gap)
			}
		}
	}
	if len(gaps) == 0 {
		return 0
	}
	return slices.Min(gaps)
}

// piecesOf returns the events of a key's calls, a few at a time, by their due time. all is the number of all calls.
func piecesOf(calls []Job, size, delay, growth float64, all int) (pieces []Job) {
	for i, call := range calls {
		var gaps []float64
		for j := max(1, i-nearbyCalls); j < min(len(calls), i+nearbyCalls+1); j++ {
			if gap := calls[j].Due - calls[j-1].start(); gap >= 0 {
				gaps = append(gaps, max(0, gap-delay))
			}
		}
		events, until := 1.0, call.start()+delay
		if len(gaps) > 0 { // the median, because a pause between two bursts would decide the average
			events = min(size, 1+(until-call.Due)*math.Ln2/max(quantile(gaps, 0.5), 0.001))
		}
		if i+1 < len(calls) {
			next := calls[i+1].Due
			if next < call.start() { // it has left events behind
				events = size
			}
			if next < until || growth > 1 {
				until = max(call.Due, next)
			}
		}
		events *= growth
		n := max(1, min(math.Round(events), mostPieces, math.Floor(mostCopies/float64(all))))
		n = max(n, min(math.Ceil(events/size), math.Ceil(mostCopies/float64(all))))
		for j := range int(n) {
			piece := call
			piece.Due, piece.events = call.Due+(until-call.Due)*float64(j)/n, float32(events/n)
			pieces = append(pieces, piece)
		}
	}
	slices.SortStableFunc(pieces, func(a, b Job) int { return cmp.Compare(a.Due, b.Due) })
	return pieces
}

// gather makes calls of each key's pieces. A call takes what has arrived by the time that the limits let it start.
func gather(keys [][]Job, receiver Receiver, delay float64) (calls []Job) {
	size := float32(receiver.Rules.MaxEvents)
	all, own := gate{Limit: receiver.Rules.Limit}, make([]gate, len(keys))
	var turns ends // the job is an index of keys
	for i, pieces := range keys {
		own[i].Limit = receiver.Rules.PerKey
		turns.Push(end{at: pieces[0].Due, job: int32(i)})
	}
	for len(turns) > 0 {
		turn := turns.Pop()
		pieces := keys[turn.job]
		call := pieces[0]
		call.ready, call.events = turn.at, 0
		own[turn.job].pass(&call)
		all.pass(&call)
		for len(pieces) > 0 && pieces[0].Due <= call.ready+delay && call.events < size {
			if rest := call.events + pieces[0].events - size; rest >= 1 && pieces[0].events <= size {
				call.events, pieces[0].events = size, rest
			} else {
				call.events, pieces = call.events+pieces[0].events, pieces[1:]
			}
		}
		call.Run *= float64(max(1, call.events/size)) // if there were too many pieces to keep each within a call
		calls, keys[turn.job] = append(calls, call), pieces
		if len(pieces) > 0 {
			turns.Push(end{at: max(pieces[0].Due, call.ready+call.Run), job: turn.job})
		}
	}
	return calls
}
