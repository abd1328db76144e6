package problem

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

const Missed Kind = "missed"

var missedKind = definition{
	Kind:      Missed,
	Meaning:   "Release 0.14.0 found that a receiver has missed events, because the program that fired them didn't declare it.",
	Reporters: []reporter{missedEvents(missed.Missed)},
	Remedy:    replayMissed,
	Buttons:   missedButtons,
}

const MissedPruned Kind = "missed_pruned"

var missedPrunedKind = definition{
	Kind: MissedPruned,
	Meaning: "A receiver has missed events, and you can't replay them, because they or their payloads have been " +
		"deleted.",
	Reporters: []reporter{missedEvents(missed.MissedPruned)},
	Remedy:    dismissAfter("These events can't be replayed. Repair the destination from your own data, then dismiss this problem:"),
	Buttons:   dismissButton,
}

const Unordered Kind = "unordered"

var unorderedKind = definition{
	Kind: Unordered,
	Meaning: "Release 0.14.0 found deliveries to an ordered receiver that don't have a key, because the program that " +
		"fired them didn't declare the order.",
	Reporters: []reporter{missedEvents(missed.Unordered)},
	Remedy:    dismissAfter("Upgrade the program that fired them. Check the destination's data, then dismiss this problem:"),
	Buttons:   dismissButton,
}

// missedEvents finds events that gave a receiver no delivery, or one without its key.
func missedEvents(kind missed.Kind) reporter {
	return func(s *read.State) (found []Finding) {
		for _, group := range groupMisses(s.Misses, kind) {
			found = append(found, describeMisses(s, kind, group))
		}
		return found
	}
}

// missGroup is one problem.
type missGroup struct {
	receivers []string
	events    map[int64]missed.Miss
	since     time.Time
	partial   bool
}

// groupMisses joins the receivers that have missed events since the same time, because the cause is probably one
// program. Others need their own replay, or they would get events from before their first start.
func groupMisses(all map[string]*read.Misses, kind missed.Kind) (groups []*missGroup) {
	for _, receiver := range slices.Sorted(maps.Keys(all)) {
		own := missesOfKind(all[receiver], kind)
		if len(own.events) == 0 {
			continue
		}
		i := slices.IndexFunc(groups, func(g *missGroup) bool { return g.since.Equal(own.since) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &missGroup{events: map[int64]missed.Miss{}, since: own.since})
		}
		groups[i].receivers = append(groups[i].receivers, receiver)
		groups[i].partial = groups[i].partial || own.partial
		maps.Copy(groups[i].events, own.events)
	}
	return groups
}

func missesOfKind(m *read.Misses, kind missed.Kind) missGroup {
	own := missGroup{events: map[int64]missed.Miss{}, partial: m.Partial}
	for _, miss := range m.ByEvent {
		if miss.Kind == kind {
			own.events[miss.EventID] = miss
		}
		// The first event that can be replayed may be among those that were not read.
		if miss.Kind == kind || (m.Partial && kind == missed.Missed && miss.Kind == missed.MissedPruned) {
			own.since = clock.EarliestSet(own.since, miss.RecordedAt)
		}
	}
	own.partial = own.partial || (kind == missed.MissedPruned && len(own.events) >= missed.MaxUnconfirmed)
	return own
}

func describeMisses(s *read.State, kind missed.Kind, group *missGroup) Finding {
	newest := group.events[slices.Max(slices.Collect(maps.Keys(group.events)))]
	count := words.Count(len(group.events), "event", "events")
	if group.partial {
		count = "at least " + count
	}
	what := "%s missed %s since %s, most recently %s %d"
	var details []string
	var otherwise string
	switch kind {
	case missed.Unordered:
		what = "%s got %s without a key since %s, so their order isn't guaranteed; the latest is %s %d"
	case missed.MissedPruned:
		details = append(details, "The events or their payloads have since been pruned.")
	case missed.Missed:
		if absent := slices.DeleteFunc(slices.Clone(group.receivers), s.Declares); len(absent) > 0 {
			details = append(details, "No running process declares "+absent[0]+".")
			otherwise = "If you removed that receiver on purpose, run `" + dismissEvents(string(kind), absent[0]) + "`"
		}
	}
	return Finding{
		Kind: Kind(kind), Receivers: group.receivers, Since: group.since, Deliveries: int64(len(group.events)),
		What:    fmt.Sprintf(what, phrase.List(group.receivers), count, s.Clock(group.since), newest.Event, newest.EventID),
		Details: details, Otherwise: otherwise,
	}
}

func replayMissed(f Finding) Remedy {
	const advice = "Upgrade the program that fired these events. If it belongs to another service, " +
		"also set Subscribe (subscribe: true). Then replay the events:"
	return Remedy{advice, forEach(f, func(receiver string) string { return replay(receiver, f.Since) })}
}

// dismissAfter advises to dismiss a problem that no command can repair.
func dismissAfter(advice string) func(Finding) Remedy {
	return func(f Finding) Remedy {
		return Remedy{advice, forEach(f, func(receiver string) string {
			return dismissEvents(string(f.Kind), receiver)
		})}
	}
}

// forEach returns a line with a command for each receiver of a finding.
func forEach(f Finding, line func(receiver string) string) string {
	var lines []string
	for _, receiver := range f.Receivers {
		lines = append(lines, line(receiver))
	}
	return command.All(lines...)
}

// replay creates the deliveries that a receiver has missed since a time.
func replay(receiver string, since time.Time) string {
	return "bridge replay" + command.ReceiverFlag(receiver) + command.SinceFlag(since)
}

// dismissEvents ends a problem about the events that a receiver has missed.
func dismissEvents(kind, receiver string) string {
	return "bridge dismiss " + kind + command.ReceiverFlag(receiver)
}
