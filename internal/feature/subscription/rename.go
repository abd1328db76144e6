package subscription

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
)

// Order only holds among the deliveries of one name, and the release before a rename can only run the former name. So a
// renamed ordered receiver's events all wait in line, and its planner chooses the name for each key:
//
//   - A key that has unfinished or failed deliveries keeps the name that those have.
//   - Any other key gets the oldest name that is in use. A former name stays in use for owners.LackedFor after the last
//     process that only knew that name, in case of a rollback.
//
// Each release plans the placeholders of all names, because the rename is recorded: see owners.FormerNameKind.

// IsInUse reports whether Fire still writes placeholders under a name, for one event or for any if that is empty.
func (s *Subscribers) IsInUse(name, event string, now time.Time) bool {
	recorded := s.Records.Receiver(name)
	gets := func(event string) bool { return s.Records.Gets(recorded, event, "", now) }
	return s.Subscribes(name, event) || (recorded != nil && (gets(event) || (event == "" && slices.ContainsFunc(recorded.Names, gets))))
}

// oldestInUse returns that one of a receiver's keys, or else the current one, which is the first.
func (s *Subscribers) oldestInUse(keys []string, event string, now time.Time) string {
	oldest := ""
	for _, name := range keys {
		if s.IsInUse(name, event, now) && (oldest == "" || !s.Records.IsOlder(oldest, name)) {
			oldest = name
		}
	}
	return cmp.Or(oldest, keys[0])
}

// keysInLine returns all names of an ordered receiver whose deliveries Fire has to leave to the planner, or else nil.
// Besides a renamed one, that is a new one of a running service, because marked events may have to go first.
func (s *Subscribers) keysInLine(reg *waybill.Registry, receiver, event string, now time.Time) []string {
	if !flow.Declared(reg.Receiver(receiver)).Ordered {
		return nil
	}
	keys := s.Records.KeysOf(reg, receiver)
	mayHaveWork := func(name string) bool {
		return (reg.Receiver(name) != nil && s.Records.Receiver(name) != nil) || s.IsInUse(name, event, now)
	}
	isNew := s.Records.Receiver(receiver) == nil && slices.Contains(s.Records.Services(), reg.Service())
	if isNew || slices.ContainsFunc(keys[1:], mayHaveWork) {
		return keys
	}
	return nil
}

// underRecordedNames gives a renamed receiver's deliveries its former name, while no relay or worker has had the new one.
// Every release can run them under that name, so a rollback of the program that fires leaves nothing behind.
func (s *Subscribers) underRecordedNames(reg *waybill.Registry, plan *waybill.Plan, now time.Time) *waybill.Plan {
	planned := plan
	for i, d := range planned.Deliveries {
		if s.Records.Receiver(d.Receiver) != nil {
			continue
		}
		if former := s.oldestInUse(reg.Keys(d.Receiver), plan.Event.Name, now); former != d.Receiver && !s.Records.IsOthers(former, reg.Service()) {
			if plan == planned {
				plan = new(*planned)
				plan.Deliveries = slices.Clone(planned.Deliveries)
			}
			plan.Deliveries[i].Receiver = former
		}
	}
	return plan
}

// chooseNames gives each row of an ordered receiver the name for its key.
func (b *Batch) chooseNames(ctx context.Context, tables Writer, rows []Delivery) error {
	if !b.rules.Ordered || len(b.replay.Keys) == 1 {
		return nil
	}
	usual := b.known.oldestInUse(b.reg.Keys(b.replay.Receiver.Key), "", rows[0].placeholder.now)
	targets := make([]string, len(rows))
	for i := range rows {
		rows[i].Receiver, targets[i] = usual, rows[i].Target
	}
	for _, name := range b.replay.Keys {
		if name == usual {
			continue
		}
		busy, err := tables.KeysWithWork(ctx, name, targets)
		if err != nil {
			return err
		}
		for i := range rows {
			if slices.Contains(busy, rows[i].Target) {
				rows[i].Receiver = name
			}
		}
	}
	return nil
}

// Replaced returns a recorded receiver whose job one with an unrecorded name may be meant to take over: it has the same lane
// and event, and the program neither declares nor removes it. isMeant narrows the choice.
func (s *Subscribers) Replaced(reg *waybill.Registry, receiver *waybill.Receiver, isMeant func(name string) bool) (name, event string) {
	isRecorded := func(name string) bool { return s.Records.Receiver(name) != nil }
	if isRecorded(receiver.Key) || slices.ContainsFunc(reg.Keys(receiver.Key), isRecorded) {
		return "", ""
	}
	isKnown := func(name string) bool { return reg.Receiver(name) != nil || slices.Contains(reg.Removed(), name) }
	for _, other := range s.Records.Receivers {
		if other.Lane != receiver.Lane || other.Parked || other.Reserved || !s.Records.Same(other.Service, reg.Service()) ||
			isKnown(other.Name) || slices.ContainsFunc(s.Records.Linked(other.Name), isKnown) {
			continue
		}
		for _, event := range s.EventsOf(other.Name) {
			overlaps := func(own string) bool { // an audit log for "*" doesn't do any other receiver's job
				return stored.Subscribable(own) && stored.Overlap(own, event) && (own == "*") == (event == "*")
			}
			if slices.ContainsFunc(eventsOf(receiver), overlaps) && isMeant(other.Name) {
				return other.Name, event
			}
		}
	}
	return "", ""
}

// EventsOf returns the names and patterns that a release which was last seen running declares for a receiver.
func (s *Subscribers) EventsOf(receiver string) (names []string) {
	add := func(events map[string]time.Time) {
		for name, lacked := range events {
			if lacked.IsZero() {
				names = append(names, name)
			}
		}
	}
	if recorded := s.Records.Receiver(receiver); recorded != nil {
		add(recorded.Events)
	}
	if i := slices.IndexFunc(s.active, func(row Row) bool { return row.receiver == receiver }); i >= 0 {
		add(s.active[i].events)
	}
	slices.Sort(names)
	return names
}
