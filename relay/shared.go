package relay

import (
	"context"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/perstore"
	"github.com/waybill-go/waybill/store"
)

// shared is the work that the relays of one store do only once in a process.
type shared struct {
	maintaining chan struct{} // full while a relay deletes old events
	following   chan struct{} // full while a relay reads the reports of workers
	reading     chan struct{} // full while a relay uses last
	last        reading
	relays      sync.Map // has each *Relay that runs
}

var sharedByStore perstore.Values[*shared]

func newShared() *shared {
	return &shared{maintaining: make(chan struct{}, 1), following: make(chan struct{}, 1), reading: make(chan struct{}, 1)}
}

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
}

// lanesReader is a store that reads several lanes at the cost of one.
type lanesReader interface {
	Lanes(ctx context.Context, names []string) (map[string]store.Lane, error)
}

// read returns the state of the relay's lane. It uses the reading of another relay if that began
// after since. Relays count their poll interval from the reading, so they all poll at the same time.
func (r *Relay) read(ctx context.Context, since time.Time) reading {
	asked := time.Now()
	all, can := r.store.(lanesReader)
	if !can || r.shared == nil || len(r.shared.names()) == 1 {
		lane, err := r.store.Lane(ctx, r.config.Lane)
		return reading{map[string]store.Lane{r.config.Lane: lane}, err, asked, time.Now()}
	}
	select {
	case r.shared.reading <- struct{}{}:
		defer func() { <-r.shared.reading }()
	case <-ctx.Done():
		return reading{err: ctx.Err()}
	}
	last := r.shared.last
	if _, has := last.lanes[r.config.Lane]; has && last.began.After(since) || last.err != nil && last.ended.After(asked) {
		return last
	}
	next := reading{began: time.Now()}
	next.lanes, next.err = all.Lanes(ctx, r.shared.names())
	next.ended = time.Now()
	if ctx.Err() == nil {
		r.shared.last = next
	}
	return next
}
