package record

import (
	"context"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

const (
	failuresAtOnce = 100                   // in one transaction
	gatherFor      = 10 * time.Millisecond // how long the first failure waits for others
)

// Sender gathers the failures that fire events, so that they share transactions. It has one transaction at a time for
// each event name, because a thousand failures must not take all connections. The zero value is ready to use.
type Sender struct {
	queues sync.Map // a *failureQueue for each event name
}

// failureQueue has the failures that wait to fire one kind of event.
type failureQueue struct {
	mu      sync.Mutex
	waiting []queuedFailure
	sending bool

	// The first and the last refusal since an event was last fired. Only the sending goroutine uses them.
	refusedSince, refusedAt time.Time
}

type queuedFailure struct {
	write *Write
	tried chan struct{}
}

// Send tries a write once, together with those of other callers. The write must have a Receiver, and concurrent calls
// must pass the same context and store.
func (s *Sender) Send(ctx context.Context, st store.Store, w *Write) {
	value, _ := s.queues.LoadOrStore(w.Receiver.OnFailure, &failureQueue{})
	q, tried := value.(*failureQueue), make(chan struct{})
	q.mu.Lock()
	q.waiting = append(q.waiting, queuedFailure{w, tried})
	if !q.sending {
		q.sending = true
		go q.sendAll(ctx, st)
	}
	q.mu.Unlock()
	<-tried
}

func (q *failureQueue) sendAll(ctx context.Context, st store.Store) {
	clock.Sleep(ctx, gatherFor)
	for group := q.next(); len(group) > 0; group = q.next() {
		writes := make([]*Write, len(group))
		for i, queued := range group {
			writes[i] = queued.write
		}
		Send(ctx, st, writes)
		q.shareRefusals(writes)
		for _, queued := range group {
			close(queued.tried)
		}
	}
}

func (q *failureQueue) next() []queuedFailure {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := min(len(q.waiting), failuresAtOnce)
	group := q.waiting[:n:n]
	q.waiting, q.sending = q.waiting[n:], n > 0
	return group
}

// shareRefusals lets failures share one refusalPatience while every event is refused, as it is without a grant. A worker
// only has room for so many waiting failures, and it would otherwise stand still again each time that room is full.
func (q *failureQueue) shareRefusals(writes []*Write) {
	for _, w := range writes {
		if w.FailureEvent != "" || time.Since(q.refusedAt) > refusalPatience {
			q.refusedSince = time.Time{}
		}
	}
	for _, w := range writes {
		if !w.Done && !w.event.refusedSince.IsZero() {
			q.refusedAt = time.Now()
			q.refusedSince = clock.EarliestSet(q.refusedSince, q.refusedAt)
			w.event.refusedSince = clock.EarliestSet(w.event.refusedSince, q.refusedSince)
		}
	}
}
