package heartbeat

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/waybill-go/waybill/store"
)

// Tally counts what a process did since its last heartbeat. The zero value is ready to use.
type Tally struct {
	mu  sync.Mutex
	did map[string]store.Tally // by receiver
}

// Add adds the counts of did to those of did.Receiver.
func (t *Tally) Add(did store.Tally) {
	if did == (store.Tally{Receiver: did.Receiver}) {
		return // it would cost a write
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.did == nil {
		t.did = map[string]store.Tally{}
	}
	sum := t.did[did.Receiver]
	sum.Receiver = did.Receiver
	sum.Succeeded += did.Succeeded
	sum.Failed += did.Failed
	sum.Retried += did.Retried
	sum.Expired += did.Expired
	sum.ExpiredDeliveries += did.ExpiredDeliveries
	sum.Cancelled += did.Cancelled
	t.did[did.Receiver] = sum
}

// Write adds the counts to the store. It keeps them for the next time if that fails.
func (t *Tally) Write(ctx context.Context, st store.Store) error {
	t.mu.Lock()
	did := slices.Collect(maps.Values(t.did))
	clear(t.did)
	t.mu.Unlock()
	if len(did) == 0 {
		return nil
	}
	err := st.AddTally(ctx, did)
	if err != nil {
		for _, tally := range did {
			t.Add(tally)
		}
	}
	return err
}
