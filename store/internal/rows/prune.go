package rows

import (
	"cmp"
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/engine/batches"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// A prune has three steps. The store reads the oldest events, and store.PruneRequest.Choose picks the old ones.
// The store then reads their history as PruneEvents. FillPrune decides what fits into one transaction, and
// the store deletes that.

// PruneEvent is an event that a prune looks at. Neither of its times is over while it is owed.
type PruneEvent struct {
	ID       int64
	Attempts int64 // its rows in the history; a store may stop counting at the size of a batch
	Whole    bool  // the time of the event is over
	Payload  bool  // the time of its payload is over
}

// ScanPruneEvent reads the fields in their order.
func ScanPruneEvent(r scan.Row, e *PruneEvent) error {
	return r.Scan(&e.ID, &e.Attempts, &e.Whole, &e.Payload)
}

// KeepMembers changes the events that an open batch has yet to count, so that they stay.
func KeepMembers(ctx context.Context, db sqldb.Tables, tx sqldb.Writer, events []PruneEvent) error {
	var whole []int64
	for _, event := range events {
		if event.Whole {
			whole = append(whole, event.ID)
		}
	}
	members, err := batches.MembersAmong(ctx, db, tx, whole)
	for i, event := range events {
		if slices.Contains(members, event.ID) {
			// The payload stays too, because a prune finds an event with its own Keep only while it has one.
			events[i].Whole, events[i].Payload = false, false
		}
	}
	return err
}

// PruneBatch is what one transaction deletes.
type PruneBatch struct {
	store.Pruned
	Whole   []int64 // events that go with their history
	Emptied []int64 // events that lose their payload
	Large   int64   // an event that is larger than a batch and loses Attempts rows, or 0
}

// FillPrune returns the batch for events in the order of their ids. next is Pruned.Next if all of them fit.
func FillPrune(request store.PruneRequest, events []PruneEvent, next int64) (b PruneBatch) {
	room := int64(request.Rows)
	b.Next = next
	for _, event := range events {
		if !event.Whole && !event.Payload {
			continue
		}
		size := int64(1)
		if event.Whole {
			size += event.Attempts
		}
		used := b.Events + b.Attempts + b.Payloads
		if used+size > room && !request.DryRun {
			if used == 0 {
				b.Large = event.ID
				b.Attempts = room
			}
			b.Next = cmp.Or(event.ID-1, -1) // 0 would end the prune
			return b
		}
		if event.Whole {
			b.Whole = append(b.Whole, event.ID)
			b.Events++
			b.Attempts += event.Attempts
		} else {
			b.Emptied = append(b.Emptied, event.ID)
			b.Payloads++
		}
	}
	return b
}
