// Package subscription gives receivers the events of programs that don't declare them: those of their own service, and
// with waybill.Options.Subscribe those of all services. Alongside the relay of a lane, it confirms the subscriptions,
// and plans such events: it replaces placeholders by deliveries. stored.PlaceholderPrefix describes the row of a
// placeholder, and package owners the record that tells Fire about a receiver without a subscription.
//
// It must make no other difference who fires. Six rules ensure that.
//
//  1. Fire computes the deliveries of the receivers that its program declares. It takes that of another receiver from
//     the records, if that is running and has no key or targets. The rest get a placeholder. Fire stores an ordered
//     receiver's deliveries as placeholders too, so that all wait in one line: always if it has a subscription, and
//     otherwise only while an earlier event is waiting there. See Subscribers.
//  2. For an incoming row or the event after a batch, every subscriber gets a placeholder, and none of its functions is
//     called. Only the dedupe key makes the event a duplicate. A unique key that is in use drops one delivery.
//  3. While an incoming row waits for a lock, later rows for its subscribers wait too, unless those are known to have
//     no order. See package incoming.
//  4. The planner of an ordered receiver waits for what it cannot do yet. It sets a placeholder aside only if it keeps
//     failing, and within an hour. Latest compares such a placeholder with the newest run. See Batch.
//  5. Slow functions do not stop other work. In SQLite, the planner calls them without the write lock, and other
//     services of a relay stop waiting for them within a second. See package relayed.
//  6. Operations treat a placeholder as the receiver's delivery. A cancel follows it by its event, and a replay leaves
//     the event to it. A renamed receiver serves the placeholders of all its names.
//
// This file decides when to plan. table.go and row.go keep the subscriptions, and plan.go begins the planning. The
// stores call fire.go in Fire, and Poll in a relay's poll. rename.go keeps the order of a renamed receiver, and marks.go
// is about the events that nobody receives.
package subscription

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/store"
)

const (
	// confirmEvery is a third of the minute after which an event counts as no longer declared by any release.
	confirmEvery = 20 * time.Second
	cleanUpEvery = time.Hour
)

var (
	retryWait   = waybill.Backoff{Base: time.Second, Max: 30 * time.Second}
	inPlaceWait = waybill.Backoff{Base: 50 * time.Millisecond, Max: 2 * time.Second}
)

// Planner serves the subscribers of one lane.
type Planner struct {
	store       store.Store
	table       Table
	planned     clock.Signal
	subscribers map[string]*subscriber // by key
	// Planning leaves most connections to deliveries. With two slots, one slow subscriber delays no other.
	slots chan struct{}
}

// subscriber is the state of one receiver.
type subscriber struct {
	key        string
	subscribes bool // otherwise it only plans: see Plans
	log        *slog.Logger
	notified   clock.Signal
	confirmed  time.Time // zero until its subscription is written
	ended      bool      // by an operator
	blocked    string    // the last error that was logged for a placeholder that keeps its place
}

// New does not connect. The Planner sends planned after it has written deliveries.
func New(st store.Store, lane string, log *slog.Logger, planned clock.Signal) *Planner {
	p := &Planner{
		store:       st,
		table:       TableOf(st),
		planned:     planned,
		subscribers: map[string]*subscriber{},
		slots:       make(chan struct{}, 2),
	}
	for _, receiver := range st.Info().Registry.Receivers(lane) {
		if key := receiver.Key; Plans(receiver) && receiver.RenamedTo() == "" {
			p.subscribers[key] = &subscriber{
				key: key, subscribes: receiver.Subscribe, log: log.With("receiver", key), notified: clock.NewSignal(),
			}
		}
	}
	return p
}

// HasSubscribers reports whether the lane has a receiver with Subscribe.
func (p *Planner) HasSubscribers() bool {
	for _, s := range p.subscribers {
		if s.subscribes {
			return true
		}
	}
	return false
}

// Subscribe writes the subscriptions, so that a relay has them before it reports its start. After a failure,
// Run and Once try again and log the error.
func (p *Planner) Subscribe(ctx context.Context) {
	for _, s := range p.subscribers {
		if p.confirm(ctx, s) != nil {
			return
		}
	}
}

// Notice takes what a poll has found. It does not block.
func (p *Planner) Notice(work Work) {
	for key, s := range p.subscribers {
		if work.IsIncomplete || slices.Contains(work.Receivers, key) {
			s.notified.Send()
		}
	}
}

// runs is false for a name that belongs to another service, and until the store knows which those are.
func (p *Planner) runs(s *subscriber) bool {
	reg := p.store.Info().Registry
	return owners.Of(p.table.db).MayRun(reg, reg.Receiver(s.key))
}

// Run plans after each Notice, until ctx ends.
func (p *Planner) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, s := range p.subscribers {
		running.Go(func() { p.follow(ctx, s) })
	}
	running.Wait()
}

// Once plans the placeholders that are due. It only logs failures, because deliveries must continue.
func (p *Planner) Once(ctx context.Context) {
	var names, found []string
	for key := range p.subscribers {
		names = append(names, stored.PlaceholderReceivers(owners.Of(p.table.db).Records().KeysOf(p.store.Info().Registry, key))...)
	}
	if names == nil {
		return
	}
	err := p.table.db.Read(ctx, feature.SQL(p.table.db).poll(p.table.db, p.store.Info().Registry, names, &found))
	for key, s := range p.subscribers {
		if s.subscribes || err != nil || slices.Contains(found, key) {
			p.serve(ctx, s) // it logs a failure
		}
	}
}

// cleanUp runs in every program, because that of an ended subscription may be gone.
func cleanUp(ctx context.Context, table Table, log *slog.Logger) {
	for clock.Sleep(ctx, cleanUpEvery) {
		if err := table.DeleteEndedPlaceholders(ctx); err != nil && ctx.Err() == nil {
			log.Warn("placeholders of ended subscriptions may keep their events", "error", err)
		}
	}
}

// follow plans after each Notice. While placeholders wait, it tries again by itself.
func (p *Planner) follow(ctx context.Context, s *subscriber) {
	if !s.subscribes {
		p.awaitNotice(ctx, s)
	}
	for failures, waits := 0, 0; ctx.Err() == nil; {
		last, ok := p.serve(ctx, s)
		if last.Placeholders > 0 {
			waits = 0
		}
		switch {
		case !ok:
			failures++
			clock.Sleep(ctx, retryWait.Wait(failures, rand.Float64()))
		case last.Waits:
			waits++
			clock.Sleep(ctx, inPlaceWait.Wait(waits, rand.Float64()))
		default:
			failures, waits = 0, 0
			p.awaitNotice(ctx, s)
		}
	}
}

// awaitNotice keeps confirming the subscription. It returns early if that fails, so that serve reports the error.
func (p *Planner) awaitNotice(ctx context.Context, s *subscriber) {
	for p.confirm(ctx, s) == nil {
		wait := confirmEvery
		if s.subscribes && s.confirmed.IsZero() { // it is waiting for its name
			wait = time.Second
		}
		select {
		case <-s.notified:
			return
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// serve plans until no placeholder is due, or the next one has to wait. It returns the last batch. It logs a failure
// and returns false.
func (p *Planner) serve(ctx context.Context, s *subscriber) (last Planned, ok bool) {
	for p.runs(s) {
		err := p.confirm(ctx, s)
		if err == nil {
			last, err = p.plan(ctx, s)
		}
		if err != nil && ctx.Err() == nil {
			s.log.Error("subscription failed", "error", err)
		}
		if err != nil || !last.More {
			return last, err == nil
		}
	}
	return Planned{}, true
}

// confirm writes a subscription at the start, and then checks it at each confirmEvery.
func (p *Planner) confirm(ctx context.Context, s *subscriber) error {
	removal, _, _ := owners.Of(p.table.db).Records().Removal(s.key)
	starting := s.confirmed.IsZero() || removal.At.After(s.confirmed) // that removal didn't know of this process
	if !s.subscribes || !p.runs(s) || (!starting && time.Since(s.confirmed) < confirmEvery) {
		return nil
	}
	active, err := p.table.Subscribe(ctx, s.key, starting)
	if err != nil {
		return err
	}
	if !active && !s.ended {
		s.log.Warn("an operator has ended the subscription: remove Subscribe, or restart the relay to subscribe again")
	}
	s.confirmed, s.ended = time.Now(), !active
	return nil
}

// plan plans one batch. Before another one it leaves the database to others, because SQLite has only one writer.
func (p *Planner) plan(ctx context.Context, s *subscriber) (Planned, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return Planned{}, ctx.Err()
	}
	began := time.Now()
	planned, err := p.table.Plan(ctx, s.key)
	<-p.slots
	if planned.Placeholders > 0 {
		p.planned.Send()
	}
	if len(planned.Failed) > 0 {
		s.log.Error("events could not be planned, and will be tried again",
			"events", len(planned.Failed), "error", planned.Failed[0])
	}
	if planned.Blocked != nil && planned.Blocked.Error() != s.blocked {
		s.blocked = planned.Blocked.Error()
		s.log.Warn("an event cannot be planned yet, and later events wait for it", "error", planned.Blocked)
	}
	if planned.More {
		clock.Sleep(ctx, min(time.Since(began)/2, maxPause))
	}
	return planned, err
}

const maxPause = 100 * time.Millisecond
