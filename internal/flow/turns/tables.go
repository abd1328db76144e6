package turns

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Tables are the rows of one receiver, inside a transaction. Each call sees all earlier commits.
type Tables interface {
	// Begin locks the receiver, and reads at most that number of rows of each kind. It returns nil if
	// another claim has the lock.
	Begin(pending, requests, turns int) (*Inbox, error)
	// LockShared takes the lock of a shared rate and then runs the read, whose result only counts with the lock. It doesn't
	// wait, so it can't deadlock.
	LockShared(name string, read sqldb.Statement) (locked bool, err error)
	Read(Query) (Found, error)
	// Replace skips locked deliveries, and returns those that it has cancelled.
	Replace([]Replacement) (replaced []int64, err error)
	// Write ends the claim. It skips locked deliveries, and returns those that it has claimed or held.
	Write(Changes) (claimed []store.Claimed, held int, err error)
}

// Inbox is the work of a receiver. The lists have the oldest first.
type Inbox struct {
	Now      time.Time
	Rules    []flowrows.RuleRow
	Own      []flowrows.State // none at the first claim
	Pending  []Row            // due and not held
	Requests []Request
	Turns    []flowrows.State // that are due
}

// Query selects rows. Fields that are empty select none.
type Query struct {
	States       []stored.Key
	IDs          []int64 // of deliveries that are owed or have failed
	Held         []From
	PerKey       int          // rows of each element of Held
	Settings     bool         // of the keys in Held
	Oldest       int          // due rows that are not held, without locked ones
	Newest       int          // due rows that are not held, and turn requests, from the other end
	Claimed      bool         // all claimed rows
	NewestEvents []stored.Key // see stored.NewestEventKey
	Events       []int64
	Balances     []sqldb.Statement // of a shared rate; they keep their own results
}

// From selects the held rows of a key, in the order of their ids.
type From struct {
	Key stored.Key
	ID  int64
}

// Found answers a Query.
type Found struct {
	States, NewestEvents         []flowrows.State
	Events                       []Event
	Settings                     []flowrows.RuleRow
	Rows, Held, Pending, Claimed []Row
	Requests                     []Request
}

// Changes are the writes of a claim.
type Changes struct {
	Claim        []int64
	Hold         []From           // ordinary pending rows, with their keys or another new available_at
	Release      []int64          // queued rows
	Requests     []Request        // to delete
	Delete       []flowrows.State // as they were read
	Insert       []flowrows.State
	NewestEvents []flowrows.State  // replace those with the same key
	Forget       []stored.Key      // without a state from now on
	Wake         []flow.Reason     // keys that wait for one of these get their turn now
	Balances     []sqldb.Statement // of a shared rate

	// ReadUntil is the time before which no due row and no turn request is left. It is zero if that is unknown.
	ReadUntil   time.Time
	AllRequests bool // Requests has all that the claim could see
}

// InOrder sorts claimed rows as they were chosen.
func InOrder(rows []store.Claimed, ids []int64) []store.Claimed {
	places := make(map[int64]int, len(ids))
	for i, id := range ids {
		places[id] = i
	}
	slices.SortFunc(rows, func(a, b store.Claimed) int { return places[a.DeliveryID] - places[b.DeliveryID] })
	return rows
}

// Row is a delivery.
type Row struct {
	ID     int64
	Event  int64
	Key    stored.Key
	Status waybill.Status
	At     time.Time // pending: when it is due; otherwise: when it was enqueued
	DueAt  time.Time // when its first run was due

	// LastSent is when a pending row was enqueued for the run that has left it pending. Otherwise it is zero.
	LastSent time.Time
	// Released means that the row is pending, and no run has followed its last claim. Then it has no enqueued_at.
	Released bool
}

// ScanRow reads id, event_id, target, status, available_at, due_at and enqueued_at.
func ScanRow(r scan.Row, row *Row) error {
	var target, status string
	var enqueuedAt time.Time
	err := r.Scan(&row.ID, &row.Event, &target, &status, scan.Time(&row.At), scan.Time(&row.DueAt), scan.Time(&enqueuedAt))
	row.Key = stored.KeyOf(target)
	row.Status = waybill.Status(status)
	switch {
	case row.Status == waybill.Queued, row.Status == waybill.Running:
		row.At = enqueuedAt
	case stored.IsHeld(row.At, row.DueAt):
		row.Key = stored.Key(row.At.UnixMicro())
		row.At = row.DueAt
	}
	if row.Status == waybill.Pending {
		row.LastSent = enqueuedAt
		row.Released = enqueuedAt.IsZero()
	}
	return err
}

func (row Row) hasRun() bool { return !row.LastSent.IsZero() }

// wasWaitingAt reports whether the row was already due at that time, and hasn't run since.
func (row Row) wasWaitingAt(at time.Time) bool {
	if row.hasRun() {
		return row.LastSent.Before(at)
	}
	return !row.DueAt.After(at)
}

// Request is a turn request: it makes the next claim look at a key. Its table is flow_note.
type Request struct {
	Place   string // identifies the row
	Key     stored.Key
	At      time.Time
	FirstID *int64    // new held rows have at least this id
	Until   time.Time // a run has deferred the key
}

// ScanRequest reads the fields in their order.
func ScanRequest(r scan.Row, n *Request) error {
	var key time.Time
	err := r.Scan(&n.Place, scan.Time(&key), scan.Time(&n.At), &n.FirstID, scan.Time(&n.Until))
	n.Key = stored.Key(key.UnixMicro())
	return err
}
