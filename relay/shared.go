package relay

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/engine/perstore"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/store"
)

// shared lets the relays of one store read their lanes with one call, so that fifty idle lanes cost as
// much as one. No goroutine reads for them, because each relay has its own reasons to read early. Instead
// the first relay that needs a reading makes it for all, and the others use it if it is new enough.
type shared struct {
	reading chan struct{} // full while a relay uses last
	last    reading
	relays  sync.Map // has each *Relay that runs
}

var sharedByStore perstore.Values[*shared]

func newShared() *shared { return &shared{reading: make(chan struct{}, 1)} }

// share makes the relay one of those that share the work.
func (r *Relay) share() (stop func()) {
	s, leave := sharedByStore.Join(r.store, newShared)
	s.relays.Store(r, true)
	r.shared = s
	return func() {
		r.shared = nil
		s.relays.Delete(r)
		leave()
	}
}

// names returns the lanes of the relays.
func (s *shared) names() (names []string) {
	for r := range s.relays.Range {
		names = append(names, r.(*Relay).config.Lane)
	}
	return names
}

// reading is one answer of the store about lanes.
type reading struct {
	lanes        map[string]store.Lane
	err          error
	began, ended time.Time
	survey       *survey // of this reading or an earlier one
}

// survey is a reading that includes the claimed rows. The more they are, the longer it is used.
type survey struct {
	lanes map[string]store.Lane
	until time.Time
}

func (s *survey) covers(names []string) bool {
	return s != nil && time.Now().Before(s.until) && !slices.ContainsFunc(names, func(name string) bool {
		_, has := s.lanes[name]
		return !has
	})
}

// ask reads lanes. It leaves out their claimed rows while the last survey covers them.
func ask(ctx context.Context, from port.Port, names []string, last *survey) reading {
	next := reading{began: time.Now()}
	if last.covers(names) {
		next.survey = last
		ctx = hint.With(ctx, func(h *hint.Hints) { h.Brief = true })
	}
	next.lanes, next.err = from.Lanes(ctx, names)
	next.ended = time.Now()
	if next.survey == nil {
		next.survey = &survey{lanes: next.lanes, until: next.began.Add(next.lanes[names[0]].RereadIn)}
	}
	return next
}

// read returns the state of the relay's lane. It uses the reading of another relay if that began
// after since. Relays count their poll interval from the reading, so they all poll at the same time.
func (r *Relay) read(ctx context.Context, since time.Time) reading {
	asked := time.Now()
	if !r.port.Batches() || r.shared == nil || len(r.shared.names()) == 1 {
		return ask(ctx, r.port, []string{r.config.Lane}, r.lane.survey)
	}
	select {
	case r.shared.reading <- struct{}{}:
		defer func() { <-r.shared.reading }()
	case <-ctx.Done():
		return reading{err: ctx.Err()}
	}
	last := r.shared.last
	_, hasLane := last.lanes[r.config.Lane]
	justFailed := last.err != nil && last.ended.After(asked) // else each relay would wait for its own timeout
	if hasLane && last.began.After(since) || justFailed {
		return last
	}
	next := ask(ctx, r.port, r.shared.names(), last.survey)
	if ctx.Err() == nil {
		r.shared.last = next
	}
	return next
}
