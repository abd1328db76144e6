package problem

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/removal"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Removed Kind = "removed"

var removedKind = definition{
	Kind:      Removed,
	Meaning:   "A receiver was removed while it still had deliveries that were due, and those have been cancelled.",
	Reporters: []reporter{removedWork},
}

const CameBack Kind = "came_back"

var cameBackKind = definition{
	Kind:      CameBack,
	Meaning:   "A receiver that was removed is running again, and it hasn't got the events from the time in between.",
	Reporters: []reporter{gaps},
}

func removedWork(s *read.State) (found []Finding) {
	u := unmatchedRows.In(s)
	for _, o := range joinOpen(u.Open, func(o unmatched.Open) ([3]string, bool) { return [3]string{o.Receiver}, o.Cause == unmatched.Removed }) {
		last, _, _ := u.Known.Records.Removal(o.Receiver)
		dismiss := command.Action{Verb: command.ToDismiss, Kind: string(Removed), Filter: command.To(o.Receiver)}
		advice := "To run them, deploy the receiver again, and then retry them:"
		if !u.Known.Records.IsRemoved(o.Receiver) {
			advice = "To run them, retry them:"
		}
		found = append(found, Finding{
			Kind: Removed, Receivers: []string{o.Receiver}, Since: last.At, Deliveries: o.Events,
			What: fmt.Sprintf("%s was removed at %s, before it had run %s, the oldest from %s",
				o.Receiver, s.Clock(last.At), countEvents(o), s.Clock(o.Since)),
			Remedy: do("If you don't need them, run `"+dismiss.String()+"`. "+advice, retryRemoved(u.Known.Records, o.Receiver, &last)...).or(dismiss),
		})
	}
	return found
}

func gaps(s *read.State) (found []Finding) {
	records := unmatchedRows.In(s).Known.Records
	for _, fact := range records.Facts(owners.RemovedKind) {
		last, _, _ := records.Removal(fact.Name)
		if records.HasGap(fact.Name) && records.GapName(s.Renames.Current(fact.Name)) == fact.Name {
			// A replay passes over an event whose delivery has been cancelled.
			replay := command.Action{Verb: command.ToReplay, Receivers: []string{fact.Name}}.From(last.GapSince)
			dismiss := command.Action{Verb: command.ToDismiss, Kind: string(CameBack), Filter: command.To(fact.Name)}
			order := ""
			if records.IsOrdered(fact.Name) {
				order = "It is ordered, and those events would now run after the ones that it has got since its return."
			}
			found = append(found, Finding{
				Details: []string{order},
				Kind:    CameBack, Receivers: []string{fact.Name}, Since: last.GapSince,
				What: fmt.Sprintf("%s is back after its removal at %s, and hasn't got the events from that gap", fact.Name, s.Clock(last.At)),
				Remedy: do("If it doesn't need them, run `"+dismiss.String()+"`. "+
					"Otherwise, retry what the removal has cancelled, and replay the rest:", append(retryRemoved(records, fact.Name, &last), replay)...).or(dismiss),
			})
		}
	}
	return found
}

// retryRemoved has one step for each removal, which leaves out what was cancelled for other reasons while the receiver was back.
// Each name needs its own step too, because the stock command doesn't know the program's Rename.
func retryRemoved(records *owners.Records, receiver string, last *owners.Removal) (steps command.Steps) {
	for ; last != nil; last = last.Earlier {
		for _, name := range removal.Names(records, receiver) {
			retry := command.Retry(store.Filter{Status: waybill.Cancelled, Receiver: name}).From(last.At)
			if !last.Back.IsZero() {
				retry.Until = last.Back.Add(time.Second).Truncate(time.Second)
			}
			steps = append(command.Steps{retry}, steps...)
		}
	}
	return steps
}
