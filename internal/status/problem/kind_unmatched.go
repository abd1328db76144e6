package problem

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const Unmatched Kind = "unmatched"

var unmatchedKind = definition{
	Kind:      Unmatched,
	Meaning:   "Events were fired that no receiver was listening for.",
	Reads:     unmatchedRows,
	Reporters: []reporter{unmatchedEvents},
}

var unmatchedRows = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (read.Unreceived, error) {
	found, err := read.UnreceivedOf(ctx, st)
	return found, s.UnlessDenied(err)
})

// maxUnmatched limits the problems, because a producer can put an id into each name.
const maxUnmatched = 5

// unmatchedEvents makes each name one problem, the oldest first.
func unmatchedEvents(s *read.State) (found []Finding) {
	u := unmatchedRows.In(s)
	names := joinOpen(u.Open, func(o unmatched.Open) (key [3]string, counts bool) {
		return [3]string{o.Name, o.Receiver, string(o.Cause)}, o.Cause != unmatched.Removed
	})
	for _, name := range names[:min(len(names), maxUnmatched)] {
		one := describeUnmatched(s, u, name)
		if all := len(names) + u.Uncounted; all > maxUnmatched {
			one.What += fmt.Sprintf("; it is one of %d such names", all)
		}
		found = append(found, one)
	}
	return found
}

// joinOpen adds up the groups that have the same key, and sorts them by age.
func joinOpen(groups []unmatched.Open, keyOf func(unmatched.Open) (key [3]string, counts bool)) (joined []unmatched.Open) {
	places := map[[3]string]int{}
	for _, o := range slices.SortedStableFunc(slices.Values(groups), func(a, b unmatched.Open) int { return a.Since.Compare(b.Since) }) {
		key, counts := keyOf(o)
		if i, isKnown := places[key]; isKnown && counts {
			joined[i].Events, joined[i].Pruned = joined[i].Events+o.Events, joined[i].Pruned+o.Pruned
			joined[i].Partial = joined[i].Partial || o.Partial
		} else if counts {
			places[key], joined = len(joined), append(joined, o)
		}
	}
	return joined
}

func countEvents(o unmatched.Open) string {
	if o.Partial {
		return "at least " + words.Count(o.Events, "event", "events")
	}
	return words.Count(o.Events, "event", "events")
}

func describeUnmatched(s *read.State, u read.Unreceived, o unmatched.Open) Finding {
	f := Finding{Kind: Unmatched, Event: o.Name, Since: o.Since, Deliveries: o.Events}
	events, since := countEvents(o)+" named "+phrase.Brief(o.Name), s.Clock(o.Since)
	dismiss := command.Action{Verb: command.ToDismiss, Kind: string(Unmatched), EventName: o.Name}
	replay := command.Action{Verb: command.ToReplay, EventName: o.Name}.From(o.Since) // not the events from before the problem
	if o.Pruned > 0 {
		f.Details = []string{fmt.Sprintf("Pruning has since deleted %d of these events or their payloads.", o.Pruned)}
	}
	switch o.Cause {
	case unmatched.NoReceiver:
		f.What = fmt.Sprintf("%s matched no receiver since %s", events, since)
		deploy := "deploy its receiver, then replay the events:"
		hasGap := func(name string) bool { return u.Known.Records.HasGap(u.Known.Records.GapName(name)) }
		if slices.ContainsFunc(u.Known.Receivers(o.Name, o.Service), hasGap) {
			deploy = "replay the events:"
		} else if o.IsNew() {
			deploy = "deploy its receiver. If a new one starts before " + s.Clock(o.NewUntil) + ", it gets the events by itself. " +
				"After that, you have to replay them:"
		}
		replay.AllReceivers = true
		f.Remedy = do(otherServices(u, o)+"If the name is wrong, fire the events again with the right one and run `"+dismiss.String()+"`. "+
			"If this event doesn't need a receiver, add --always to that command, or declare it with AllowUnmatched. Otherwise, "+deploy,
			replay).or(dismiss)
		isOwn := o.Service == "" || u.Known.Records.Same(o.Service, s.Registry.Service())
		takesIt := func(r *waybill.Receiver) bool {
			return (isOwn || r.Subscribe) && r.Accepts(&waybill.Event{Name: o.Name}) == nil
		}
		if len(u.Known.Receivers(o.Name, o.Service)) == 0 && !slices.ContainsFunc(s.Registry.Receivers(""), takesIt) {
			f.Remedy.Steps = nil // a button would have nothing to replay for
		}
	case unmatched.Missed:
		f.Receivers = []string{s.Renames.Current(o.Receiver)}
		f.What = fmt.Sprintf("%s missed %s since %s", f.Receivers[0], events, since)
		replay.Receivers = f.Receivers
		f.Remedy = do("If it doesn't need them, run `"+dismiss.String()+"`. Otherwise, replay them:", replay).or(dismiss)
	default:
		f.What = fmt.Sprintf("%s got %s without a key since %s, so they may have run out of order", o.Receiver, events, since)
		f.Remedy = do("Check the destination's data, then dismiss this problem:", dismiss)
	}
	if o.Pruned == o.Events && !o.Partial && o.Cause != unmatched.Unordered {
		f.Remedy = do("Fire the events again if you still need them, then dismiss this problem:", dismiss)
	}
	return f
}

// otherServices points out a receiver that would get the events if it had the same service, which is easy to get wrong.
func otherServices(u read.Unreceived, o unmatched.Open) string {
	for _, name := range u.Known.Receivers(o.Name, "") {
		if r := u.Known.Records.Receiver(name); r != nil && o.Service != "" && !u.Known.Records.Same(r.Service, o.Service) &&
			!u.Known.Subscribes(name, o.Name) && !slices.Contains(r.Names, "*") {
			return fmt.Sprintf("The service %[1]s has fired them, but %[2]s belongs to the service %[3]s. If those are meant to be one "+
				"service, join them with `bridge hand-over --from %[3]s --to %[1]s`. Otherwise %[2]s needs Subscribe to get them. ",
				o.Service, name, r.Service)
		}
	}
	return ""
}
