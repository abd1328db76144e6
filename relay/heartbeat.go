package relay

import (
	"sync"

	"github.com/waybill-go/waybill/store"
)

// queueState is what the heartbeat says about the queue. Other goroutines read it.
type queueState struct {
	mu    sync.Mutex
	state store.QueueState
}

func (q *queueState) update(change func(*store.QueueState)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change(&q.state)
}

func (q *queueState) get() store.QueueState {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state
}

// process describes the relay for its row in the process table.
func (r *Relay) process() store.Process {
	state := r.state.get()
	state.Lease = r.lease.Seconds()
	state.Flow = true
	for _, receiver := range r.store.Info().Registry.Receivers(r.config.Lane) {
		state.Receivers = append(state.Receivers, receiver.Key)
		if key := receiver.RenamedTo(); key != "" {
			if state.Renamed == nil {
				state.Renamed = map[string]string{}
			}
			state.Renamed[receiver.Key] = key
		}
	}
	return store.Process{ID: r.id, Kind: "relay", Lanes: []string{r.config.Lane}, Queue: &state}
}

// textOf returns the text of an error for the process table, or none for nil.
func textOf(err error) string {
	if err == nil {
		return ""
	}
	return store.CleanText(err.Error())
}
