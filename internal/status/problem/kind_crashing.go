package problem

import (
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Crashing Kind = "crashing"

var crashingKind = definition{
	Kind:    Crashing,
	Meaning: "Workers keep exiting soon after they start.",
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
	return []Finding{{
		Kind: Crashing, Explains: read.KeysOf(waiting), Since: first.SeenAt, Deliveries: deliveries,
		What: fmt.Sprintf("workers keep crashing: %d have exited soon after starting since %s, most recently %s at %s",
			len(ended), s.Clock(first.SeenAt), phrase.ProcessName(last.ID), s.Clock(last.SeenAt)),
		Details: []string{crashEvidence(loop.Suspects), "Check their logs for the cause."},
		Remedy:  crashRemedy(loop.Suspects),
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
	return fmt.Sprintf("They were running %s. Harmless work also loses its runs in a crash. In %s, no delivery has lost more "+
		"runs than delivery %d.", phrase.List(all), workName(suspects[0].WorkKind), suspects[0].Deliveries[0].ID)
}

// crashRemedy also names the option that searches for the cause, because a worker that is killed logs nothing.
func crashRemedy(suspects []*read.Suspect) Remedy {
	if len(suspects) == 0 {
		return Remedy{}
	}
	what, stop := pauseOf(suspects[0])
	const advice = "A rollback or more memory may help. If the logs don't show the cause, pause the suspects in turn, or let " +
		"the workers search with --quarantine. If you suspect %s, %s so that other work can go on:"
	return do(fmt.Sprintf(advice, workName(suspects[0].WorkKind), what), stop)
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
