package find

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// missedEvents finds events that gave a receiver no delivery, or one without its key.
func missedEvents(s *read.State) (found []problem.Finding) {
	for _, kind := range []missed.Kind{missed.Missed, missed.MissedPruned, missed.Unordered} {
		for _, group := range groupMisses(s.Misses, kind) {
			found = append(found, describeMisses(s, kind, group))
		}
	}
	return found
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

func describeMisses(s *read.State, kind missed.Kind, group *missGroup) problem.Finding {
	newest := group.events[slices.Max(slices.Collect(maps.Keys(group.events)))]
	count := words.Count(len(group.events), "event", "events")
	if group.partial {
		count = "at least " + count
	}
	got := "no delivery"
	var details []string
	var otherwise string
	switch kind {
	case missed.Unordered:
		got = "a delivery without a key, and so without order,"
	case missed.MissedPruned:
		details = append(details, "a prune has deleted them or their payloads")
	case missed.Missed:
		if absent := slices.DeleteFunc(slices.Clone(group.receivers), s.Declares); len(absent) > 0 {
			details = append(details, "no running process declares "+absent[0])
			otherwise = "if it is removed, use `" + command.DismissEvents(string(kind), absent[0]) + "`"
		}
	}
	return problem.Finding{
		Kind: problem.Kind(kind), Receivers: group.receivers, Since: group.since, Deliveries: int64(len(group.events)),
		What: fmt.Sprintf("%s got %s for %s since %s, the last one is %s %d",
			phrase.List(group.receivers), got, count, s.Clock(group.since), newest.Event, newest.EventID),
		Details: details, Otherwise: otherwise,
	}
}

// maxUnmatched limits the problems, because a producer can put an id into each name.
const maxUnmatched = 5

// unmatched finds the events of incoming rows that no receiver matches. Each name is one problem, the oldest first.
func unmatched(s *read.State) (found []problem.Finding) {
	names := s.Unmatched()
	for _, name := range names[:min(len(names), maxUnmatched)] {
		rows := words.Count(name.Events, "incoming row", "incoming rows")
		if name.Partial {
			rows = "at least " + rows
		}
		one := problem.Finding{
			Kind: problem.Unmatched, Event: name.Name, Since: name.Since, Deliveries: name.Events,
			What: fmt.Sprintf("%s named %s matched no receiver since %s", rows, phrase.Brief(name.Name), s.Clock(name.Since)),
		}
		if len(names) > maxUnmatched {
			one.What += fmt.Sprintf("; it is one of %d such names", len(names))
		}
		if name.Pruned > 0 {
			one.Details = []string{fmt.Sprintf("a prune has deleted %d of them or their payloads", name.Pruned)}
		}
		if name.Pruned == name.Events && !name.Partial {
			one.Remedy = problem.Remedy{
				Advice:  "insert them again if they are needed, and dismiss this:",
				Command: command.DismissUnmatched(name.Name),
			}
		}
		found = append(found, one)
	}
	return found
}
