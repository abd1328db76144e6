// Package subscription serves the receivers with waybill.Options.Subscribe, beside the relay of their lane. It writes
// their subscriptions, and replaces the notes that other programs write for them by deliveries. stored.NotePrefix
// describes notes.
package subscription

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/perstore"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// interval is the time between two confirmations of a subscription.
const interval = time.Hour

var retryWait = waybill.Backoff{Base: time.Second, Max: 30 * time.Second}

// Planner serves the subscribers of one lane.
type Planner struct {
	store       store.Store
	port        port.Port
	log         *slog.Logger
	planned     clock.Signal
	subscribers map[string]*subscriber // by key
	// Planning leaves most connections to deliveries. With two slots, one slow subscriber delays no other.
	slots chan struct{}
}

// subscriber is the state of one receiver.
type subscriber struct {
	key       string
	log       *slog.Logger
	notified  clock.Signal
	confirmed time.Time // zero until its subscription is written
}

// New does not connect. The Planner sends planned after it has written deliveries.
func New(st store.Store, lane string, log *slog.Logger, planned clock.Signal) *Planner {
	p := &Planner{
		store:       st,
		port:        port.Of(st),
		log:         log,
		planned:     planned,
		subscribers: map[string]*subscriber{},
		slots:       make(chan struct{}, 2),
	}
	for _, receiver := range st.Info().Registry.Receivers(lane) {
		if key := receiver.Key; receiver.Subscribe && receiver.RenamedTo() == "" {
			p.subscribers[key] = &subscriber{key: key, log: log.With("receiver", key), notified: clock.NewSignal()}
		}
	}
	return p
}

// HasSubscribers reports whether the lane has any.
func (p *Planner) HasSubscribers() bool { return len(p.subscribers) > 0 }

// Subscribe writes the subscriptions, so that a relay has them before it reports its start. After a failure,
// Run and Once try again and log the error.
func (p *Planner) Subscribe(ctx context.Context) {
	for _, s := range p.subscribers {
		if p.confirm(ctx, s) != nil {
			return
		}
	}
}

// Notice takes the subscribers for which a poll has found notes. It does not block.
func (p *Planner) Notice(keys []string) {
	for _, key := range keys {
		if s := p.subscribers[key]; s != nil {
			s.notified.Send()
		}
	}
}

// Run plans after each Notice, until ctx ends.
func (p *Planner) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range p.subscribers {
		running.Go(func() { p.follow(ctx, s) })
	}
	turns.Run(ctx, p.store, func() { p.cleanUp(ctx) })
}

// Once plans the notes that are due. It only logs failures, because deliveries must go on.
func (p *Planner) Once(ctx context.Context) {
	for _, s := range p.subscribers {
		p.serve(ctx, s)
	}
}

var turns perstore.Turns

// cleanUp runs in every program, because that of an ended subscription may be gone.
func (p *Planner) cleanUp(ctx context.Context) {
	for clock.Sleep(ctx, interval) {
		if err := p.port.DeleteEndedNotes(ctx); err != nil && ctx.Err() == nil {
			p.log.Warn("notes of ended subscriptions may keep their events", "error", err)
		}
	}
}

func (p *Planner) follow(ctx context.Context, s *subscriber) {
	for failures := 0; ctx.Err() == nil; {
		if p.serve(ctx, s) {
			failures = 0
			s.notified.Wait(ctx, interval-time.Since(s.confirmed))
		} else {
			failures++
			clock.Sleep(ctx, retryWait.Wait(failures, rand.Float64()))
		}
	}
}

// serve plans until no note is due. It logs a failure and returns false.
func (p *Planner) serve(ctx context.Context, s *subscriber) (ok bool) {
	for more := true; more; {
		err := p.confirm(ctx, s)
		if err == nil {
			more, err = p.plan(ctx, s)
		}
		if err != nil {
			if ctx.Err() == nil {
				s.log.Error("subscription failed", "error", err)
			}
			return false
		}
	}
	return true
}

// confirm writes a subscription at the start, and then once in each interval.
func (p *Planner) confirm(ctx context.Context, s *subscriber) error {
	starting := s.confirmed.IsZero()
	if !starting && time.Since(s.confirmed) < interval {
		return nil
	}
	active, err := p.port.Subscribe(ctx, s.key, starting)
	if err != nil {
		return err
	}
	if !active {
		s.log.Warn("an operator has ended the subscription: remove Subscribe, or restart the relay to subscribe again")
	}
	s.confirmed = time.Now()
	return nil
}

// plan plans one batch. Before another one it leaves the database to others, because SQLite has only one writer.
func (p *Planner) plan(ctx context.Context, s *subscriber) (more bool, err error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	began := time.Now()
	planned, err := p.port.PlanNotes(ctx, s.key)
	<-p.slots
	if planned.Notes > 0 {
		p.planned.Send()
	}
	if len(planned.Failed) > 0 {
		s.log.Error("events could not be planned, and will be tried again",
			"events", len(planned.Failed), "error", planned.Failed[0])
	}
	if planned.More {
		clock.Sleep(ctx, min(time.Since(began)/2, maxPause))
	}
	return planned.More, err
}

const maxPause = 100 * time.Millisecond
