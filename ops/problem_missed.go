package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/missed"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const (
	// missesRead is how many recorded misses the status reads, because there can be millions. Receivers share
	// that number, and each gets half of its part from either end.
	missesRead = 10_000
	// routesRead is how many of the newest events the status checks itself.
	routesRead = 1000
)

var missKinds = []port.MissKind{port.Missed, port.MissedPruned, port.Unordered}

// misses are those of one receiver, by event.
type misses struct {
	byEvent map[missID]port.Miss
	partial bool // there can be more
}

type missID struct {
	kind  port.MissKind
	event int64
}

// missesByReceiver has the current names of receivers.
type missesByReceiver map[string]*misses

func (all missesByReceiver) add(receiver string, miss port.Miss) {
	if all[receiver] == nil {
		all[receiver] = &misses{byEvent: map[missID]port.Miss{}}
	}
	all[receiver].byEvent[missID{miss.Kind, miss.EventID}] = miss
}

// findMissed finds events that gave a receiver no delivery, or one without its key. It has two sources: what
// relays have recorded, and the newest events that no relay has checked. With old tables, relays check none.
func (r *Report) findMissed(ctx context.Context, st store.Store) error {
	found := missesByReceiver{}
	checked, err := r.readRecordedMisses(ctx, found)
	if err := r.unlessDenied(err); err != nil {
		return err
	}
	if err := r.readUncheckedMisses(ctx, st, checked, found); err != nil {
		return err
	}
	for _, kind := range missKinds {
		for _, group := range groupMisses(found, kind) {
			r.addMisses(kind, group)
		}
	}
	return nil
}

// readRecordedMisses also returns the last event that relays have checked, by receiver.
func (r *Report) readRecordedMisses(ctx context.Context, into missesByReceiver) (checked map[string]int64, err error) {
	tables, err := r.driver.MissTables(ctx)
	if tables == nil {
		return nil, err
	}
	watches, receivers, err := r.readWatches(ctx, tables)
	if err != nil {
		return nil, err
	}
	for _, receiver := range receivers {
		n := max(missesRead/len(receivers)/2, 1)
		recorded, err := tables.Read(ctx, receiver, r.renames.keys(receiver), n)
		if err != nil {
			return nil, err
		}
		current := r.renames.current(receiver)
		for _, miss := range recorded {
			into.add(current, miss)
		}
		if len(recorded) >= 2*n {
			into[current].partial = true
		}
	}
	checked = map[string]int64{}
	for _, watch := range watches {
		checked[watch.Receiver] = max(checked[watch.Receiver], watch.Checked)
	}
	return checked, nil
}

// readWatches also returns the names with recorded misses. It adds the renames that the watches show, because the
// row of a relay ends with the relay.
func (r *Report) readWatches(
	ctx context.Context, tables port.MissTables,
) (watches []port.Watch, receivers []string, err error) {
	if watches, err = tables.Watches(ctx); err != nil {
		return nil, nil, err
	}
	watched := map[string]bool{} // a former name has a watch again if its rename was taken back
	for _, watch := range watches {
		watched[watch.Receiver] = true
	}
	for _, watch := range watches {
		current := r.renames.current(watch.Receiver)
		for _, former := range watch.Names {
			if !watched[former] && former != current && r.renames[former] == "" {
				r.renames[former] = current
			}
		}
	}
	receivers, err = tables.Receivers(ctx)
	return watches, receivers, err
}

// readUncheckedMisses needs the declarations. Events from before the running processes do not count.
func (r *Report) readUncheckedMisses(
	ctx context.Context, st store.Store, checked map[string]int64, into missesByReceiver,
) error {
	since := map[string]time.Time{} // when the first running process that declares the receiver started
	for _, process := range r.Processes {
		for _, key := range process.Receivers {
			since[key] = clock.EarliestSet(since[key], process.StartedAt)
		}
	}
	receivers := slices.DeleteFunc(r.registry.Receivers(""), func(receiver *waybill.Receiver) bool {
		return !missed.Detectable(receiver) || receiver.RenamedTo() != "" || since[receiver.Key].IsZero()
	})
	if len(receivers) == 0 {
		return nil
	}
	routes, err := st.Routes(ctx, r.At.Add(-recentTime), routesRead)
	if err != nil {
		return err
	}
	for _, route := range routes {
		for i, key := range route.Receivers {
			if subscriber, isNote := stored.Subscriber(key); isNote {
				key = subscriber
			}
			route.Receivers[i] = r.renames.current(key)
		}
		miss := port.Miss{Kind: port.Missed, EventID: route.EventID, Event: route.Event, RecordedAt: route.RecordedAt}
		for _, receiver := range receivers {
			if last, watched := checked[receiver.Key]; watched && route.EventID <= last {
				continue
			}
			if !route.RecordedAt.Before(since[receiver.Key]) && !slices.Contains(route.Receivers, receiver.Key) &&
				receiver.Accepts(&waybill.Event{Name: route.Event}) == nil {
				into.add(receiver.Key, miss)
			}
		}
	}
	return nil
}

// missGroup is one problem.
type missGroup struct {
	receivers []string
	events    map[int64]port.Miss
	since     time.Time
	partial   bool
}

// groupMisses joins the receivers that have missed events since the same time, because the cause is probably one
// program. Others need their own replay, or they would get events from before their first start.
func groupMisses(all missesByReceiver, kind port.MissKind) (groups []*missGroup) {
	for _, receiver := range slices.Sorted(maps.Keys(all)) {
		own := all[receiver].ofKind(kind)
		if len(own.events) == 0 {
			continue
		}
		i := slices.IndexFunc(groups, func(g *missGroup) bool { return g.since.Equal(own.since) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &missGroup{events: map[int64]port.Miss{}, since: own.since})
		}
		groups[i].receivers = append(groups[i].receivers, receiver)
		groups[i].partial = groups[i].partial || own.partial
		maps.Copy(groups[i].events, own.events)
	}
	return groups
}

func (m *misses) ofKind(kind port.MissKind) missGroup {
	own := missGroup{events: map[int64]port.Miss{}, partial: m.partial}
	for _, miss := range m.byEvent {
		if miss.Kind == kind {
			own.events[miss.EventID] = miss
		}
		// The first event that can be replayed may be among those that were not read.
		if miss.Kind == kind || m.partial && kind == port.Missed && miss.Kind == port.MissedPruned {
			own.since = clock.EarliestSet(own.since, miss.RecordedAt)
		}
	}
	own.partial = own.partial || kind == port.MissedPruned && len(own.events) >= port.MaxUnconfirmed
	return own
}

func (r *Report) addMisses(kind port.MissKind, group *missGroup) {
	newest := slices.MaxFunc(slices.Collect(maps.Values(group.events)), func(a, b port.Miss) int {
		return cmp.Compare(a.EventID, b.EventID)
	})
	count := words.Count(len(group.events), "event", "events")
	if group.partial {
		count = "at least " + count
	}
	got := "no delivery"
	var details []string
	var otherwise string
	switch kind {
	case port.Unordered:
		got = "a delivery without a key, and so without order,"
	case port.MissedPruned:
		details = append(details, "a prune has deleted them or their payloads")
	case port.Missed:
		if absent := slices.DeleteFunc(slices.Clone(group.receivers), r.isServed); len(absent) > 0 {
			details = append(details, "no running process declares "+absent[0])
			otherwise = "if it is removed, use `" + command.DismissEvents(string(kind), absent[0]) + "`"
		}
	}
	r.add(problem.Finding{
		Kind: problem.Kind(kind), Receivers: group.receivers, Since: group.since, Deliveries: int64(len(group.events)),
		What: fmt.Sprintf("%s got %s for %s since %s, the last one is %s %d",
			names(group.receivers), got, count, r.clock(group.since), newest.Event, newest.EventID),
		Details: details, Otherwise: otherwise,
	})
}

// isServed reports whether a running process declares a receiver.
func (r *Report) isServed(receiver string) bool {
	return slices.ContainsFunc(r.Processes, func(p Process) bool { return slices.Contains(p.Receivers, receiver) })
}
