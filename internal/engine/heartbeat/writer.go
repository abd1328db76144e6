package heartbeat

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/perstore"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// writer writes the rows of all relays and workers of one store in this process.
type writer struct {
	store   store.Store
	port    port.Port
	stop    func()
	added   clock.Signal  // of a heartbeat without a row
	writing chan struct{} // full while rows are written

	mu         sync.Mutex
	heartbeats []*heartbeat

	failing bool
	compare comparison
}

var writers perstore.Values[*writer]

func startWriter(st store.Store) *writer {
	w := &writer{
		store: st, port: port.Of(st), added: clock.NewSignal(), writing: make(chan struct{}, 1),
		compare: comparison{logged: map[string]time.Time{}},
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { w.run(ctx) })
	w.stop = func() {
		cancel()
		running.Wait()
	}
	return w
}

func (w *writer) add(h *heartbeat) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.heartbeats = append(w.heartbeats, h)
	w.added.Send()
}

// remove waits for a write that has begun, because it would create the deleted row again.
func (w *writer) remove(ctx context.Context, h *heartbeat) {
	w.mu.Lock()
	w.heartbeats = slices.DeleteFunc(w.heartbeats, func(other *heartbeat) bool { return other == h })
	w.mu.Unlock()
	select {
	case w.writing <- struct{}{}:
		<-w.writing
	case <-ctx.Done():
	}
}

func (w *writer) run(ctx context.Context) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-w.added:
		}
		w.beat(ctx, n%compareEach == 0)
	}
}

// beat writes the rows, and logs the first of several failures in a row.
func (w *writer) beat(ctx context.Context, compare bool) {
	w.writing <- struct{}{}
	defer func() { <-w.writing }()
	w.mu.Lock()
	heartbeats := slices.Clone(w.heartbeats)
	w.mu.Unlock()
	if len(heartbeats) == 0 {
		return
	}
	err := w.write(ctx, heartbeats, compare)
	if err != nil && !w.failing && ctx.Err() == nil {
		heartbeats[0].log.Warn("heartbeat failed, the status of this process may be out of date", "error", err)
	}
	w.failing = err != nil
}

// write writes the rows and then the counts. With compare it also reads the rows of the other
// processes.
func (w *writer) write(ctx context.Context, heartbeats []*heartbeat, compare bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	own := make([]store.Process, len(heartbeats))
	for i, h := range heartbeats {
		own[i] = h.process()
	}
	if err := w.port.Heartbeats(ctx, own); err != nil {
		return err
	}
	for _, h := range heartbeats {
		if err := h.tally.write(ctx, w.store); err != nil {
			return err
		}
	}
	if !compare {
		return nil
	}
	all, err := w.store.Processes(ctx)
	if err == nil {
		w.compare.log(heartbeats[0].log, own[0].ID, all)
	}
	return err
}
