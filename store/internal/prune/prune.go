// Package prune decides what one batch of a prune deletes.
package prune

import (
	"cmp"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// Event is an event that a prune looks at. Neither of its times is over while it is owed.
type Event struct {
	ID       int64
	Attempts int64 // its rows in the history; a store may stop counting at the size of a batch
	Whole    bool  // the time of the event is over
	Payload  bool  // the time of its payload is over
}

func Scan(r scan.Row, e *Event) error { return r.Scan(&e.ID, &e.Attempts, &e.Whole, &e.Payload) }

// Batch is what one transaction deletes.
type Batch struct {
	store.Pruned
	Whole   []int64 // events that go with their history
	Emptied []int64 // events that lose their payload
	Large   int64   // an event that is larger than a batch and loses Attempts rows, or 0
}

// Fill returns the batch for events in the order of their ids. next is Pruned.Next if all of them fit.
func Fill(request store.PruneRequest, events []Event, next int64) (b Batch) {
	rows := int64(request.Rows)
	b.Next = next
	for _, event := range events {
		used, size := b.Events+b.Attempts+b.Payloads, int64(1)
		if event.Whole {
			size += event.Attempts
		}
		switch {
		case !event.Whole && !event.Payload:
		case used+size > rows && !request.DryRun:
			if used == 0 {
				b.Large, b.Attempts = event.ID, rows
			}
			b.Next = cmp.Or(event.ID-1, -1) // 0 would end the prune
			return b
		case event.Whole:
			b.Whole = append(b.Whole, event.ID)
			b.Events, b.Attempts = b.Events+1, b.Attempts+event.Attempts
		default:
			b.Emptied = append(b.Emptied, event.ID)
			b.Payloads++
		}
	}
	return b
}
