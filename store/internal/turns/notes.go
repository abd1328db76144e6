package turns

import (
	"sync"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// Ended is a delivery that no longer counts against a limit, or no longer blocks its key.
type Ended struct {
	ID               int64
	Receiver, Target string
	Postpone         time.Duration // see store.Ack
}

// Resume is the Postpone that ends the deferral of a key.
const Resume = -time.Microsecond

// ScanEnded reads the id, the receiver and the target.
func ScanEnded(r scan.Row, e *Ended) error { return r.Scan(&e.ID, &e.Receiver, &e.Target) }

// ScanChanged returns a reader of the receiver and the target.
func ScanChanged(postpone time.Duration) func(scan.Row, *Ended) error {
	return func(r scan.Row, e *Ended) error {
		e.Postpone = postpone
		return r.Scan(&e.Receiver, &e.Target)
	}
}

// WithPostponements copies them from the acks.
func WithPostponements(ended []Ended, acks []store.Ack) []Ended {
	postponed := map[int64]time.Duration{}
	for _, ack := range acks {
		if ack.Postpone > 0 {
			postponed[ack.DeliveryID] = ack.Postpone
		}
	}
	for i := range ended {
		ended[i].Postpone = postponed[ended[i].ID]
	}
	return ended
}

// NewNote is a note to insert, unless its key has no state.
type NewNote struct {
	ReceiverKey
	Postpone time.Duration
}

// Noter finds the notes for ended deliveries. It remembers the rules, because most receivers have none.
type Noter struct {
	mu     sync.Mutex
	readAt time.Time
	rules  map[string]rules
}

// Notes calls read for the rules of all receivers if they may be outdated.
func (n *Noter) Notes(rs *Receivers, ended []Ended, read func() ([]RuleRow, error)) (notes []NewNote, err error) {
	all, err := n.current(read)
	places, keyed := map[ReceiverKey]int{}, map[string]bool{}
	add := func(key ReceiverKey, postpone time.Duration) {
		if _, has := places[key]; !has {
			places[key], notes = len(notes), append(notes, NewNote{key, postpone})
		}
		note := &notes[places[key]]
		note.Postpone = max(note.Postpone, postpone)
	}
	for _, e := range ended {
		r := all[e.Receiver]
		if _, known := keyed[e.Receiver]; !known {
			keyed[e.Receiver] = r.Keyed || rs.HasTargets(e.Receiver)
		}
		if !r.Limit.None() {
			add(ReceiverKey{e.Receiver, Own}, 0)
		}
		if keyed[e.Receiver] {
			add(ReceiverKey{e.Receiver, KeyOf(e.Target)}, e.Postpone)
		}
	}
	return notes, err
}

// current returns the last rules after an error, and while another call reads them.
func (n *Noter) current(read func() ([]RuleRow, error)) (map[string]rules, error) {
	n.mu.Lock()
	all, fresh := n.rules, time.Since(n.readAt) < Horizon
	if !fresh {
		n.readAt = time.Now()
	}
	n.mu.Unlock()
	if fresh {
		return all, nil
	}
	rows, err := read()
	if err != nil {
		return all, err
	}
	all = map[string]rules{}
	for receiver, own := range byReceiver(rows) {
		all[receiver] = rulesOf(own)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = all
	return all, nil
}

// Forget makes the next call read the rules.
func (n *Noter) Forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.readAt = time.Time{}
}
