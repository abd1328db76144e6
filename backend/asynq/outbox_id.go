package asynq

import (
	"regexp"
	"time"

	"github.com/google/uuid"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// The Inspector finds a task through a label in the index of dedupe keys, which has an entry for every task in the
// history. A label that begins with a hash of the id lands on a random page of that index. Once the index is large,
// almost every task then changes a page that the database has to log or write in full, which triples the WAL. So the
// Outbox generates ids that begin with the time, and their labels are appended to the index.
//
// These tasks also get the unique key that TaskID gives to an unfinished delivery, so that Enqueue refuses a TaskID that
// repeats the generated id of an unfinished task, as Asynq does. That key is random too, but its index only has the
// unfinished tasks. It adds about 0.5 kB of WAL to each task, but only about 1% of its CPU time.

// soon is how far ahead a task can be scheduled and still get an ordered id. Tasks that wait for days would make the
// index of unique keys large, and each of them would change a random page of it twice.
const soon = time.Hour

// generatedID matches the ids that Asynq and the Outbox generate.
var generatedID = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-[47][0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$`)

// orderID replaces the random id that Asynq has generated with one that begins with the time.
func (r *recorded) orderID() {
	if r.IDKey == "" && time.Until(r.ProcessAt) <= soon {
		r.ID = uuid.Must(uuid.NewV7()).String() // reading random bytes can't fail
	}
}

// hasOrderedID reports whether the task's id comes from orderID.
func (r *recorded) hasOrderedID() bool {
	return r.IDKey == "" && stored.IsOrderedID(r.ID) // the program's own id can be any UUID, and can be used again
}

// label returns the dedupe key for the task's event.
func (r *recorded) label() string {
	if r.hasOrderedID() {
		return stored.OrderedLabel(r.ID)
	}
	return stored.TaskLabel(r.ID)
}

// idKey returns the first unique key of the task's delivery, or "".
func (r *recorded) idKey(queue string) string {
	if r.hasOrderedID() {
		return keyOfID(queue, r.ID)
	}
	return r.IDKey
}

func keyOfID(queue, id string) string { return digest("id", queue, id) }
