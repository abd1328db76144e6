// Package turns applies order, limits and fairness when rows are claimed. The stores read and
// write the rows.
//
// A due row that may not start is held, and its key waits for a turn. Two invariants prevent
// stranded rows: a key with held rows has a note or a state, and each state has a next turn.
// All programs insert notes. Only a claim changes states and deletes notes, under the receiver's lock.
//
// receivers.go divides a claim among receivers, claim.go serves the keys of one, and look.go
// decides about one key.
package turns

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Key stands for a target. It is also the available_at of the target's held rows, in microseconds.
// So the index of due rows has them in order, and table delivery needs no further column or index.
// Two targets with the same Key share their order and their limits.
type Key int64

const (
	// Own is the first instant of the year 5000. It stands for the whole receiver.
	Own Key = 95_617_584_000_000_000
	// End is after all keys.
	End = Own + 1<<56 + 1
)

// unkeyed has no rules per key, because a backlog from before the declaration would become serial.
var unkeyed = KeyOf("")

// KeyOf returns the key of a target.
func KeyOf(target string) Key {
	return Own + 1 + Key(binary.BigEndian.Uint64(store.TargetDigest(target))>>8)
}

// Time returns the available_at of the key's held rows.
func (k Key) Time() time.Time { return time.UnixMicro(int64(k)).UTC() }

// IsHeld reports whether a pending row is held. A program can schedule a delivery for the same
// years that keys use. Then both times are equal, and the row is not held.
func IsHeld(availableAt, dueAt time.Time) bool {
	return availableAt.After(Own.Time()) && availableAt.Before(End.Time()) && !availableAt.Equal(dueAt)
}

// ReceiverKey is a key of a receiver.
type ReceiverKey struct {
	Receiver string
	Key      Key
}

// Fired collects the keys for which Fire holds rows. The values say whether they are ordered.
type Fired map[ReceiverKey]bool

// Hold returns the key of a delivery that Fire holds, or 0. A delayed delivery without order stays an
// ordinary row, so that later ones can pass it.
func (f *Fired) Hold(reg *waybill.Registry, d waybill.PlannedDelivery) Key {
	if d.Target == "" {
		return 0
	}
	receiver := reg.Receiver(d.Receiver)
	if receiver == nil || receiver.Flow == nil {
		return 0
	}
	if delayed := d.DueAt.After(time.Now()) || d.DueAt.IsZero() && d.Delay > 0; delayed && !receiver.Flow.Ordered {
		return 0
	}
	if *f == nil {
		*f = Fired{}
	}
	key := KeyOf(d.Target)
	(*f)[ReceiverKey{d.Receiver, key}] = receiver.Flow.Ordered
	return key
}

// Sorted returns the keys in a fixed order.
func (f Fired) Sorted() []ReceiverKey {
	return slices.SortedFunc(maps.Keys(f), func(a, b ReceiverKey) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Key, b.Key))
	})
}
