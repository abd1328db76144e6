// Package turns applies order, limits and fairness when rows are claimed. The stores read and
// write the rows.
//
// A due row that may not start is held, and its key waits for a turn. Two invariants prevent
// stranded rows: a key with held rows has a note or a state, and each state has a next turn.
// All programs insert notes. Only a claim changes states and deletes notes, under the receiver's lock.
//
// receivers.go divides a claim among receivers, claim.go serves the keys of one, and key.go
// decides about one key. tables.go has what a store must read and write for that.
package turns

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/stored"
)

// unkeyed has no rules per key, because a backlog from before the declaration would become serial.
var unkeyed = stored.KeyOf("")

// ReceiverKey is a key of a receiver.
type ReceiverKey struct {
	Receiver string
	Key      stored.Key
}

// Fired collects the keys for which Fire holds rows. The values say whether they are ordered.
type Fired map[ReceiverKey]bool

// Hold returns the key of a delivery that Fire holds, or 0. A delayed delivery without order stays an
// ordinary row, so that later ones can pass it.
func (f *Fired) Hold(reg *waybill.Registry, d waybill.PlannedDelivery) stored.Key {
	if d.Target == "" {
		return 0
	}
	receiver := reg.Receiver(d.Receiver)
	if receiver == nil || receiver.Flow == nil {
		return 0
	}
	delayed := d.DueAt.After(time.Now()) || d.DueAt.IsZero() && d.Delay > 0
	if delayed && !receiver.Flow.Ordered {
		return 0
	}
	if *f == nil {
		*f = Fired{}
	}
	key := stored.KeyOf(d.Target)
	(*f)[ReceiverKey{d.Receiver, key}] = receiver.Flow.Ordered
	return key
}

// Sorted returns the keys in a fixed order.
func (f Fired) Sorted() []ReceiverKey {
	return slices.SortedFunc(maps.Keys(f), func(a, b ReceiverKey) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Key, b.Key))
	})
}
