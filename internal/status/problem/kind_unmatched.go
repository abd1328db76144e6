package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/internal/text/words"
)

const Unmatched Kind = "unmatched"

var unmatchedKind = definition{
	Kind:      Unmatched,
	Meaning:   "Events have a name that no receiver of their service listens for, and no subscriber either.",
	Reporters: []reporter{unmatched},
	Remedy:    replayUnmatched,
	Buttons:   missedButtons,
}

// maxUnmatched limits the problems, because a producer can put an id into each name.
const maxUnmatched = 5

// unmatched finds the events that no receiver matches. Each name is one problem, the oldest first.
func unmatched(s *read.State) (found []Finding) {
	names := unmatchedNames(s)
	for _, name := range names[:min(len(names), maxUnmatched)] {
		rows := words.Count(name.Events, "event", "events")
		if name.Partial {
			rows = "at least " + rows
		}
		one := Finding{
			Kind: Unmatched, Event: name.Name, Since: name.Since, Deliveries: name.Events,
			What: fmt.Sprintf("%s named %s matched no receiver since %s", rows, phrase.Brief(name.Name), s.Clock(name.Since)),
		}
		if len(names) > maxUnmatched {
			one.What += fmt.Sprintf("; it is one of %d such names", len(names))
		}
		if name.Pruned > 0 {
			one.Details = []string{fmt.Sprintf("Pruning has since deleted %d of these events or their payloads.", name.Pruned)}
		}
		if name.Pruned == name.Events && !name.Partial {
			one.Remedy = Remedy{
				Advice:  "Fire the events again if you still need them, then dismiss this problem:",
				Command: dismissUnmatched(name.Name),
			}
		}
		found = append(found, one)
	}
	return found
}

// unmatchedName counts the events with a name that no receiver matches.
type unmatchedName struct {
	Name           string
	Events, Pruned int64
	Since          time.Time
	Partial        bool // there can be more
}

// unmatchedNames returns those names, the oldest first. It leaves out the events that a receiver of another program
// has missed, because that is the better diagnosis.
func unmatchedNames(s *read.State) (names []*unmatchedName) {
	all := cmp.Or(s.Misses[""], &read.Misses{})
	events := maps.Clone(all.ByEvent)
	for _, misses := range s.Misses {
		for id := range misses.ByEvent {
			if id.Kind != missed.Unmatched {
				delete(events, read.MissID{Kind: missed.Unmatched, Event: id.Event})
			}
		}
	}
	byName := map[string]*unmatchedName{}
	var first time.Time
	byID := func(a, b missed.Miss) int { return cmp.Compare(a.EventID, b.EventID) }
	for _, miss := range slices.SortedFunc(maps.Values(events), byID) {
		name := byName[miss.Event]
		if name == nil {
			name = &unmatchedName{Name: miss.Event, Partial: all.Partial}
			byName[miss.Event], names = name, append(names, name)
		}
		name.Events++
		if miss.Pruned {
			name.Pruned++
		}
		name.Since, first = clock.EarliestSet(name.Since, miss.RecordedAt), clock.EarliestSet(first, miss.RecordedAt)
		if all.Partial { // its first event may be among those that were not read
			name.Since = first
		}
	}
	return names
}

func replayUnmatched(f Finding) Remedy {
	advice := "If the name is wrong, fire the events again with the right one and run `" + dismissUnmatched(f.Event) +
		"`. If this event doesn't need a receiver, add --always to that command. " +
		"Otherwise, deploy its receiver, then replay the events:"
	return Remedy{advice, replayNamed(f.Event, f.Since)}
}

// replayNamed creates the missing deliveries of the events with a name since a time.
func replayNamed(event string, since time.Time) string {
	return "bridge replay --all-receivers --event-name " + escape.Shell(event) + command.SinceFlag(since)
}

// dismissUnmatched ends the problem about the events with a name.
func dismissUnmatched(event string) string {
	return "bridge dismiss unmatched --event-name " + escape.Shell(event)
}
