package subscription

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// This file tells package unmatched who receives an event: in Fire, which marks it if nobody does, and in the relays, which
// give the marked events to the receivers that have turned up since.

// Mark returns the mark for an event that nobody receives, or nil. It takes the results of Placeholders.
func (s *Subscribers) Mark(rest *waybill.Plan, placeholders []Placeholder, p Placement) *unmatched.Mark {
	event := rest.Event.Name
	if rest.Suppressed != "" || p.Firing.IsFailure || strings.HasPrefix(event, stored.OwnPrefix) {
		return nil
	}
	counts := func(name string) bool {
		r, found := s.receiver(name, event, rest.Service, p.Now)
		return found && !r.TakesAll
	}
	for _, d := range rest.Deliveries { // this is the usual case, which mustn't depend on the number of receivers
		if own := p.Registry.Receiver(d.Receiver); (own != nil && !takesAll(eventsOf(own), event)) || (own == nil && counts(d.Receiver)) {
			return nil
		}
	}
	for _, d := range placeholders {
		if name, _ := stored.Subscriber(d.Receiver); counts(name) {
			return nil
		}
	}
	receivers := s.audience(event, rest.Service, p.Now)
	for _, own := range p.Registry.Receivers("") { // they may have found no targets, or not be recorded yet
		if receives(own, event) && own.RenamedTo() == "" && !s.isRemoved(p.Registry, own.Key) {
			receivers = append(receivers, unmatched.Receiver{Name: own.Key, TakesAll: takesAll(eventsOf(own), event)})
		}
	}
	mark := &unmatched.Mark{Name: event, Service: s.Records.First(rest.Service)}
	for _, r := range receivers {
		if !r.TakesAll {
			return nil
		}
		mark.GivenTo = append(mark.GivenTo, r.Name)
	}
	if stored.Includes(p.Registry.AllowedUnmatched(), event) || s.Records.AllowsUnmatched(event, mark.Service) ||
		(receivers != nil && s.Records.IsOldName(event, mark.Service)) {
		return nil
	}
	slices.Sort(mark.GivenTo)
	mark.GivenTo = slices.Compact(mark.GivenTo)
	return mark
}

func eventsOf(receiver *waybill.Receiver) []string {
	if receiver.Events == nil {
		return []string{receiver.Event}
	}
	return append([]string{receiver.Event}, receiver.Events...)
}

// takesAll reports whether names and patterns only include an event through a bare "*".
func takesAll(names []string, event string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return name != "*" && (name == event || stored.Matches(name, event)) })
}

// audience returns the subscribers and the recorded receivers that still declare an event.
func (s *Subscribers) audience(event, service string, now time.Time) (all []unmatched.Receiver) {
	for _, name := range s.Receivers(event, service) {
		if r, found := s.receiver(name, event, service, now); found {
			r.BackSince = s.Records.BackSince(name, now)
			all = append(all, r)
		}
	}
	return all
}

// receiver finds nothing if no running release declares the event for that name any more. Such a receiver still gets
// placeholders for a day, in case of a rollback, but those are dropped in the end.
func (s *Subscribers) receiver(name, event, service string, now time.Time) (r unmatched.Receiver, found bool) {
	r = unmatched.Receiver{Name: name, TakesAll: true}
	note := func(events map[string]time.Time, patience time.Duration) {
		for pattern, lacked := range events {
			if (lacked.IsZero() || now.Sub(lacked) < patience) && (pattern == event || stored.Matches(pattern, event)) {
				found, r.TakesAll = true, r.TakesAll && pattern == "*"
			}
		}
	}
	if recorded := s.Records.Receiver(name); recorded != nil && (service == "" || s.Records.Same(recorded.Service, service)) {
		note(recorded.Events, 0)
	}
	if i := slices.IndexFunc(s.active, func(row Row) bool { return row.receiver == name }); i >= 0 {
		note(s.active[i].events, shortPatience)
	}
	return r, found
}

// MarksPlug makes relays give marked events to their first receivers.
var MarksPlug = plug.Feature{
	Poll: func(p *plug.Poll) {
		newest := plug.Finding[newestEvent](p)
		p.Probes = append(p.Probes, sqldb.Probe{Text: feature.SQL(p.DB).newestEvent, Set: func(id int64) { newest.id = id }})
	},
	StoreService: func(relay plug.Relay) plug.Service {
		f := &markFollower{db: relay.Store.Tables(), changed: clock.NewSignal()}
		once := func(ctx context.Context) {
			if _, err := serveMarks(ctx, f.db); err != nil && ctx.Err() == nil {
				relay.Log.Warn("could not pass on the events that had no receiver", "error", err)
			}
		}
		return plug.Service{Run: relay.Housekeeping("passing on events that had no receiver", f.run), Notice: f.notice, CreateDue: once}
	},
}

// newestEvent is what a poll has found.
type newestEvent struct{ id int64 }

// markFollower serves the marks whenever the records change. A transaction that was open at that time can still commit a
// mark, so it goes on at growing intervals.
type markFollower struct {
	db      sqldb.Tables
	changed clock.Signal
	first   atomic.Pointer[newestEvent]
	isBusy  atomic.Bool // events have been fired since the start
}

func (f *markFollower) notice(_ store.Lane, work store.Work) {
	newest := plug.Found[newestEvent](work)
	if !f.first.CompareAndSwap(nil, &newest) && *f.first.Load() != newest && !f.isBusy.Swap(true) {
		f.changed.Send()
	}
}

func (f *markFollower) run(ctx context.Context, report func(error)) {
	defer owners.Of(f.db).Watch(f.changed)()
	intervals := waybill.Backoff{Base: time.Second, Max: time.Minute}
	for round, revision := 1, int64(0); ctx.Err() == nil; round++ {
		if current := owners.Of(f.db).Records().Revision; current != revision {
			round, revision = 1, current
		}
		hasMarks, err := serveMarks(ctx, f.db)
		report(err)
		wait := intervals.Step(round)
		if err == nil && !hasMarks && !f.isBusy.Load() { // an idle process should leave the database alone
			wait = 2 * intervals.Max
		}
		f.changed.Wait(ctx, wait)
	}
}

func serveMarks(ctx context.Context, db sqldb.Tables) (hasMarks bool, err error) {
	earlier := unmatched.In(db).TakeOver(ctx)
	groups, known, err := giveMarked(ctx, db)
	if err = errors.Join(earlier, err); known == nil {
		return false, err
	}
	return true, errors.Join(err, unmatched.In(db).Tidy(ctx, groups, known.Records))
}

// giveMarked returns what it has read. known is nil if there is nothing to give.
func giveMarked(ctx context.Context, db sqldb.Tables) (groups []unmatched.Group, known *Subscribers, err error) {
	if groups, err = unmatched.In(db).Groups(ctx); err != nil || len(groups) == 0 {
		return nil, nil, err
	}
	if known, err = Read(ctx, db); err != nil {
		return nil, nil, err
	}
	audience := func(event, service string) []unmatched.Receiver { return known.audience(event, service, time.Now()) }
	return groups, known, unmatched.In(db).Give(ctx, groups, audience)
}

// An ordered receiver has to get its marked events before later ones, although their placeholders are written after those.
// So while marks concern it, its planner finds the newest event, makes sure that all marks up to then are placeholders, and
// plans up to that event in the order of the events' ids. That has to sort all placeholders, so it isn't the usual way.

// errMarks ends a batch that has to be repeated in that way.
var errMarks = errors.New("marked events come first")

// concernsMarks reports whether a receiver with these names needs that.
func (s *Subscribers) concernsMarks(groups []unmatched.Group, names []string) bool {
	return slices.ContainsFunc(unmatched.Compare(groups), func(g unmatched.Group) bool {
		return g.Concerns(s.audience(g.Name, g.Service, time.Now()), names)
	})
}

// putMarksInLine returns the newest event that may be planned.
func putMarksInLine(ctx context.Context, db sqldb.Tables) (newest int64, err error) {
	if newest, err = NewestEvent(ctx, db); err == nil {
		_, _, err = giveMarked(ctx, db)
	}
	return newest, err
}

// OpenLines gives new ordered receivers their first marked events just before they are recorded. With those in its line, a
// program that declares such a receiver can't write deliveries that would overtake the others.
func (s *Subscribers) OpenLines(ctx context.Context, db sqldb.Tables, service string, receivers []*waybill.Receiver) error {
	wasRemoved := map[string]bool{} // these were removed under a former name, so an operator decides about the missed events
	for _, r := range receivers {
		if _, _, found := s.Records.Removal(r.Key); found {
			wasRemoved[r.RenamedTo()] = true
		}
	}
	receivers = slices.DeleteFunc(slices.Clone(receivers), func(r *waybill.Receiver) bool {
		return !flow.Declared(r).Ordered || r.Subscribe || r.RenamedTo() != "" || s.Records.Receiver(r.Key) != nil || wasRemoved[r.Key]
	})
	if len(receivers) == 0 {
		return nil
	}
	groups, err := unmatched.In(db).Groups(ctx)
	for _, g := range groups {
		var own []unmatched.Receiver
		for _, r := range receivers {
			if receives(r, g.Name) && (g.Service == "" || s.Records.Same(g.Service, service)) {
				own = append(own, unmatched.Receiver{Name: r.Key, TakesAll: takesAll(eventsOf(r), g.Name)})
			}
		}
		err = cmp.Or(err, unmatched.In(db).GiveFirst(ctx, g, own))
	}
	return err
}

// NewestEvent returns the highest id of an event, or 0.
func NewestEvent(ctx context.Context, db sqldb.Tables) (int64, error) {
	return sqldb.FindOne(ctx, db, "find the newest event", scan.One[int64], feature.SQL(db).newestEvent)
}
