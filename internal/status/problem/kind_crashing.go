package problem

import (
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/killed"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Crashing Kind = "crashing"

var crashingKind = definition{
	Kind:    Crashing,
	Meaning: "Three workers have exited soon after starting, within 5 minutes (20 if runs were lost).",
	Reads:   crashLoop,
	Unless:  allWritesRefused,
	Remedy: always("Roll back to the previous release, or give the workers more memory. To list the processes:",
		command.Processes),
	Links: showDeliveries,
}

var crashLoop = read.NewFact(read.CrashLoopOf)

// crashing finds workers that end again and again soon after their start. Each of them
// counts as running for half a minute, so there seem to be enough.
func crashing(s *read.State, open []*read.Receiver) []Finding {
	loop := crashLoop.In(s)
	ended := loop.Workers
	if len(ended) == 0 {
		return nil
	}
	waiting := read.Where(open, func(r *read.Receiver) bool {
		servedIt := func(p store.Process) bool { return slices.Contains(p.Lanes, r.Lane) }
		return slices.ContainsFunc(ended, servedIt) && s.WaitsFor(r, read.GraceTime)
	})
	_, deliveries, _ := wait(s, waiting...)
	first, last := ended[0], ended[len(ended)-1]
	details := "Check their logs for the cause."
	if holdLeases(s, ended) {
		details += " The deliveries they were running will be retried when their leases expire."
	}
	return []Finding{{
		Kind: Crashing, Explains: read.KeysOf(waiting), Since: first.SeenAt, Deliveries: deliveries,
		What: fmt.Sprintf("workers keep crashing: %d have exited soon after starting since %s, most recently %s at %s",
			len(ended), s.Clock(first.SeenAt), phrase.ProcessName(last.ID), s.Clock(last.SeenAt)),
		Details: []string{crashEvidence(loop.Suspects), details},
		Remedy:  crashRemedy(s, loop.Suspects),
	}}
}

// crashEvidence gives numbers instead of a verdict, because ties are common and an innocent long job can come first.
func crashEvidence(suspects []*read.Suspect) string {
	if len(suspects) == 0 {
		return ""
	}
	var all []string
	for _, s := range suspects {
		all = append(all, fmt.Sprintf("%s (%d lost, %d finished)", workName(s.WorkKind), s.Lost, s.Finished))
	}
	text := "They were running " + phrase.List(all) + "."
	switch d, found := mostLost(suspects); {
	case !found:
	case d.LostRuns < store.AloneAfter:
		text += fmt.Sprintf(" Delivery %d was alone in its call when its worker died.", d.ID)
	default:
		text += fmt.Sprintf(" Delivery %d has lost %d runs, more than any other.", d.ID, d.LostRuns)
	}
	text += " Harmless work also loses its runs in a crash."
	if len(suspects) > 1 && suspects[1].Finished == 0 { // a worker that is killed logs nothing that would break the tie
		text += " These numbers don't single one out, so you may have to pause them in turn, " +
			"or let the workers search with --quarantine."
	}
	return text
}

// mostLost returns the delivery that has lost more runs than any other, and at least three. One of OnMany can have fewer,
// because a lost call only counts for its first delivery.
func mostLost(suspects []*read.Suspect) (most store.Delivery, found bool) {
	for _, s := range suspects {
		for _, d := range s.Deliveries {
			if d.LostRuns >= most.LostRuns {
				most, found = d, d.LostRuns > most.LostRuns
			}
		}
	}
	return most, found && (most.LostRuns >= store.AloneAfter || killed.IsAside(most))
}

// crashRemedy only suggests a cancel if other deliveries of the same kind have finished.
func crashRemedy(s *read.State, suspects []*read.Suspect) Remedy {
	if len(suspects) == 0 {
		return Remedy{}
	}
	first := suspects[0]
	name := workName(first.WorkKind)
	what, stop := pauseOf(first)
	steps := command.Steps{stop}
	if d, found := mostLost(suspects); found && d.ID == first.Deliveries[0].ID && first.Finished > 0 {
		name, what, steps[0] = fmt.Sprint("delivery ", d.ID), "cancel it", command.Cancel(d.ID)
		if steps[0].Running = true; d.Status == waybill.Running && s.IsLost(d.ClaimedBy) { // its worker will never notice the cancel
			steps = append(steps, command.RetryLost(command.To(d.Receiver)))
		}
	}
	const advice = "A rollback or more memory may help. %sIf the logs point to %s, %s so that other work can go on:"
	return do(fmt.Sprintf(advice, otherPause(suspects[1:], steps.String()), name, what), steps...)
}

// otherPause returns a sentence about the next suspect that has finished nothing and needs a different command, or "".
func otherPause(suspects []*read.Suspect, advised string) string {
	for _, s := range suspects {
		if what, stop := pauseOf(s); s.Finished == 0 && stop.String() != advised && !strings.Contains(stop.String(), "`") {
			return fmt.Sprintf("If you suspect %s, %s with `%s`. ", workName(s.WorkKind), what, stop)
		}
	}
	return ""
}

// pauseOf returns the narrowest pause that holds a suspect, in words and as an action.
func pauseOf(s *read.Suspect) (string, command.Action) {
	hasKey := func(d store.Delivery) bool { return d.Target != d.TaskType }
	if s.TaskType != "" && slices.ContainsFunc(s.Deliveries, hasKey) { // a pause can only select a type through its target
		return "pause its whole queue", pause(s.Receiver, "", "crashes")
	}
	return "pause it", pause(s.Receiver, s.TaskType, "crashes")
}

// workName replaces backticks, because the dashboard would show the text between them as a command that we advise.
func workName(kind store.WorkKind) string {
	name := stored.ShownName(kind.Receiver)
	if kind.TaskType != "" {
		name = "task type " + phrase.Brief(kind.TaskType) + " in " + name
	}
	return strings.ReplaceAll(name, "`", "'")
}

// holdLeases reports whether runs of lost workers are still waiting for their leases. Relays usually end those early.
func holdLeases(s *read.State, lost []store.Process) bool {
	isHeld := func(run store.Delivery) bool {
		return run.LeaseEndsAt.After(s.At) && slices.ContainsFunc(lost, func(p store.Process) bool { return p.ID == run.ClaimedBy })
	}
	return slices.ContainsFunc(s.Receivers, func(r *read.Receiver) bool { return slices.ContainsFunc(r.LostRuns, isHeld) })
}
