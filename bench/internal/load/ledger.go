package load

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// patience is how long no task may arrive before the missing ones count as lost.
const patience = 30 * time.Second

// ledger matches committed orders with the tasks that reach the handler. It compares ids instead of counting, so that
// a task that runs twice cannot hide one that is lost.
type ledger struct {
	mu        sync.Mutex
	began     map[int]time.Time // the transaction of each committed order
	arrived   map[int]time.Time // a task can arrive before its commit has returned
	latencies []time.Duration   // of the orders that are in both maps
	last      time.Time         // the newest arrival
}

func newLedger() *ledger { return &ledger{began: map[int]time.Time{}, arrived: map[int]time.Time{}} }

func (l *ledger) commit(id int, began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.began[id] = began
	if at, arrived := l.arrived[id]; arrived {
		l.latencies = append(l.latencies, at.Sub(began))
	}
}

// receive ignores a damaged payload, so that its order counts as lost.
func (l *ledger) receive(payload []byte) {
	var order system.Order
	err := json.Unmarshal(payload, &order)
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, repeated := l.arrived[order.ID]; repeated || err != nil {
		return
	}
	l.last = time.Now()
	l.arrived[order.ID] = l.last
	if began, committed := l.began[order.ID]; committed {
		l.latencies = append(l.latencies, l.last.Sub(began))
	}
}

// missing returns the number of committed orders whose task has not arrived.
func (l *ledger) missing() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.began) - len(l.latencies)
}

// await waits for the tasks of all orders since its last call. It returns their latencies and the time of the last arrival.
func (l *ledger) await(ctx context.Context) (latencies []time.Duration, last time.Time, err error) {
	for missing, since := l.missing(), time.Now(); missing > 0; sleep(ctx, 10*time.Millisecond) {
		switch now := l.missing(); {
		case ctx.Err() != nil:
			return nil, last, context.Cause(ctx)
		case now < missing:
			missing, since = now, time.Now()
		case time.Since(since) > patience:
			return nil, last, fmt.Errorf("%d tasks are lost: none has arrived for %s", missing, patience)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	latencies, l.latencies = l.latencies, nil
	clear(l.began)
	return latencies, l.last, nil
}
