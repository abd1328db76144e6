package problem

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/phrase"
	"github.com/waybill-go/waybill/internal/advice/read"
	"github.com/waybill-go/waybill/store"
)

const Crashing Kind = "crashing"

var crashingKind = definition{
	Kind:    Crashing,
	Meaning: "In the last 5 minutes, at least three workers have exited soon after starting.",
	Unless:  allWritesRefused,
	Remedy: always("Roll back to the previous release, or give the workers more memory. To list the processes:",
		command.Processes),
	Buttons: showDeliveries,
}

// crashing finds workers that end again and again soon after their start. Each of them
// counts as running for half a minute, so there seem to be enough.
func crashing(s *read.State, open []*read.Receiver) []Finding {
	const atLeast = 3
	ended := read.Where(s.Lost, func(p store.Process) bool {
		return p.Kind == "worker" && p.SeenAt.Sub(p.StartedAt) < read.LateAfter && s.Age(p.SeenAt) < read.LateAfter
	})
	if len(ended) < atLeast {
		return nil
	}
	waiting := read.Where(open, func(r *read.Receiver) bool {
		servedIt := func(p store.Process) bool { return slices.Contains(p.Lanes, r.Lane) }
		return slices.ContainsFunc(ended, servedIt) && s.WaitsFor(r, read.GraceTime)
	})
	_, deliveries, _ := wait(s, waiting...)
	slices.SortFunc(ended, func(a, b store.Process) int { return a.SeenAt.Compare(b.SeenAt) })
	first, last := ended[0], ended[len(ended)-1]
	details := "Check their logs for the cause."
	if holdLeases(s, ended) {
		details += " The deliveries they were running will be retried when their leases expire."
	}
	return []Finding{{
		Kind: Crashing, Explains: read.KeysOf(waiting), Since: first.SeenAt, Deliveries: deliveries,
		What: fmt.Sprintf("workers keep crashing: %d have exited soon after starting since %s, most recently %s at %s",
			len(ended), s.Clock(first.SeenAt), phrase.ProcessName(last.ID), s.Clock(last.SeenAt)),
		Details: []string{details},
	}}
}

// holdLeases reports whether runs of lost workers are still waiting for their leases. Relays usually end those early.
func holdLeases(s *read.State, lost []store.Process) bool {
	isHeld := func(run store.Delivery) bool {
		return run.LeaseEndsAt.After(s.At) && slices.ContainsFunc(lost, func(p store.Process) bool { return p.ID == run.ClaimedBy })
	}
	return slices.ContainsFunc(s.Receivers, func(r *read.Receiver) bool { return slices.ContainsFunc(r.LostRuns, isHeld) })
}
