package amqp

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/store"
)

// turn decides which process publishes: of those that can use RabbitMQ, the one that has run
// longest. Two at a time could split the messages of a transaction and change their order.
//
// The next process follows when the row of the first one is deleted at its stop. After a crash
// it follows when the heartbeats have been missing for heartbeat.Alive. The leases of the
// crashed process are over then, so its messages still come first.
type turn struct {
	store store.Store
	id    string
	comes clock.Signal // when the turn may have come

	mu    sync.Mutex
	first string    // the id of the process with the turn, as of the last look
	from  time.Time // not before
	until time.Time // then other processes may count this one as crashed
}

const (
	lookInterval = time.Second
	lookTimeout  = 5 * time.Second
	// handover is how long a process waits for its turn if another running process may still have
	// it. That one notices the change at its next look.
	handover = 3 * lookInterval
	firstGap = 20 * time.Millisecond // between looks for the first heartbeat of this process
)

func newTurn(st store.Store, id string) *turn {
	return &turn{store: st, id: id, comes: clock.NewSignal()}
}

// start looks once a second, until stop is called.
func (t *turn) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var looking sync.WaitGroup
	looking.Go(func() {
		for ctx.Err() == nil {
			wait := lookInterval
			if !t.look(ctx) {
				wait = firstGap
			}
			clock.Sleep(ctx, wait)
		}
	})
	return func() {
		cancel()
		looking.Wait()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.first = ""
	}
}

// look compares the rows of the processes. It returns false if this one has none yet. If the
// database does not answer, the last look counts until the heartbeat of this process is too old.
func (t *turn) look(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	asked := time.Now()
	now, err := t.store.Now(ctx)
	if err != nil {
		return true
	}
	all, err := t.store.Processes(ctx)
	if err != nil {
		return true
	}
	running := slices.DeleteFunc(all, func(p store.Process) bool {
		return p.Kind != "worker" || !slices.Contains(p.Lanes, outboxLane) || now.Sub(p.SeenAt) > heartbeat.Alive
	})
	slices.SortStableFunc(running, func(a, b store.Process) int {
		return cmp.Or(cmp.Compare(b.Slots, a.Slots), a.StartedAt.Compare(b.StartedAt)) // by the database's clock
	})
	find := func(id string) int {
		return slices.IndexFunc(running, func(p store.Process) bool { return p.ID == id })
	}
	own := find(t.id)
	if own < 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// Another process may still publish if it had the turn at the last look, or if that look is too old.
	outdated := asked.After(t.until)
	contested := find(t.first) > 0 || outdated && len(running) > 1
	if own == 0 && contested {
		t.from = asked.Add(handover)
	}
	t.first = running[0].ID
	t.until = asked.Add(heartbeat.Alive - outboxLease - now.Sub(running[own].SeenAt))
	if own == 0 {
		t.comes.Send()
	}
	return true
}

// mine reports whether this process may publish now.
func (t *turn) mine() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	return t.first == t.id && now.After(t.from) && now.Before(t.until)
}
