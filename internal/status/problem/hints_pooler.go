package problem

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// PoolerHints has at most one hint, which says what a pooler or proxy costs these lanes, and what to set. It leaves out
// what the team has already dealt with.
func PoolerHints(b *read.Backlog, lanes ...*read.Lane) []string {
	var slowToStart, slowToFetch, parts []string
	for _, lane := range lanes {
		isUnwoken := lane.Relays > 0
		for _, p := range b.Processes {
			if p.Kind == "relay" && slices.Contains(p.Lanes, lane.Name) {
				isUnwoken = isUnwoken && b.Reports[p.ID].Unwoken && hasSucceededSince(b.ReceiversOf(lane.Name), p.StartedAt)
			}
		}
		if isUnwoken {
			slowToStart = append(slowToStart, lane.Name)
		}
		if waitsForWorkersPoll(b, lane.Name) {
			slowToFetch = append(slowToFetch, lane.Name)
		}
	}
	if len(slowToStart) > 0 {
		advice := "connect a relay directly to the database, or poll more often with --poll 200ms or the option Poll"
		if !slices.ContainsFunc(slowToStart, func(name string) bool { return b.Lane(name).AsynqQueue == "" }) {
			advice = "connect one of your Asynq servers directly to the database"
		}
		parts = append(parts, "a pooler drops the notifications for "+b.ListLanes(slowToStart...)+
			", so jobs from other processes start up to a second late; to avoid this, "+advice)
	}
	if len(slowToFetch) > 0 {
		parts = append(parts, "a pooler drops River's notifications for the workers of "+b.ListLanes(slowToFetch...)+
			", so jobs wait up to a second in the queue; to avoid this, connect a worker directly to the database")
	}
	if len(parts) == 0 {
		return nil
	}
	return []string{strings.Join(parts, ". Also, ")}
}

// waitsForWorkersPoll reports whether all of a lane's workers poll their queue, and a relay has none in its own process
// that it could wake.
func waitsForWorkersPoll(b *read.Backlog, lane string) bool {
	workers := read.Where(b.Processes, func(p store.Process) bool { return p.Kind == "worker" && slices.Contains(p.Lanes, lane) })
	isWoken := func(worker store.Process) bool { return !b.Reports[worker.ID].Unwoken }
	isAlone := func(relay store.Process) bool {
		return !slices.ContainsFunc(workers, func(w store.Process) bool { return phrase.ProcessName(w.ID) == phrase.ProcessName(relay.ID) })
	}
	return len(workers) > 0 && !slices.ContainsFunc(workers, isWoken) && slices.ContainsFunc(b.RelaysOfLane(lane), isAlone)
}

// hasSucceededSince keeps a new process from getting the hint just because it hasn't had anything to fire yet.
func hasSucceededSince(receivers []*read.Receiver, since time.Time) bool {
	return slices.ContainsFunc(receivers, func(r *read.Receiver) bool {
		return slices.ContainsFunc(r.Tallies, func(t store.Tally) bool { return t.Succeeded > 0 && t.Minute.After(since) })
	})
}
