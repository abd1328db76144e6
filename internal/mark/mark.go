// Package mark has the values that tell a prune how to delete an event. They are stored in columns
// that earlier releases know, and those releases then delete less, never more.
package mark

import "time"

const (
	// Delete is the stored header with the event's waybill.Deletion. Stores do not return it.
	Delete = "waybill:delete"
	// AtOnce is the stored Keep of an event that is deleted without a delay. Only events with a Keep have an index.
	AtOnce = time.Second
	// Deleting is in the column suppressed once a part of the history is gone. Replays skip the
	// event then, because they cannot see what ran.
	Deleting = "a prune is deleting the event"
)
