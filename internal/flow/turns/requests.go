package turns

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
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

// NewRequest is a turn request to insert, unless its key has no state.
type NewRequest struct {
	ReceiverKey
	Postpone time.Duration
	IfShare  bool // the key has no rules, so it needs the turn request only while it waits for its share
}

// Requester finds the turn requests for ended deliveries. It remembers the rules, because most receivers have none.
type Requester struct {
	mu     sync.Mutex
	readAt time.Time
	rules  map[string]flowrows.Rules
}

// Requests calls read for the rules of all receivers if they may be outdated.
func (n *Requester) Requests(
	rs *Receivers, ended []Ended, read func() ([]flowrows.RuleRow, error),
) (requests []NewRequest, err error) {
	all, err := n.current(read)
	kinds := map[string]requestKind{}
	places := map[ReceiverKey]int{} // in requests
	add := func(request NewRequest) {
		place, has := places[request.ReceiverKey]
		if !has {
			places[request.ReceiverKey] = len(requests)
			requests = append(requests, request)
		} else if request.Postpone > requests[place].Postpone {
			requests[place] = request
		}
	}
	for _, e := range ended {
		kind, known := kinds[e.Receiver]
		if !known {
			kind = rs.requestKind(e.Receiver, all[e.Receiver])
			kinds[e.Receiver] = kind
			if !all[e.Receiver].Limit.None() {
				add(NewRequest{ReceiverKey: ReceiverKey{e.Receiver, stored.OwnKey}})
			}
		}
		if kind.keyed {
			add(NewRequest{
				ReceiverKey: ReceiverKey{e.Receiver, stored.KeyOf(e.Target)},
				Postpone:    e.Postpone,
				IfShare:     kind.onlyShare && e.Postpone == 0,
			})
		}
	}
	return requests, err
}

// NeedsRequests reports whether the deliveries of a receiver may get turn requests, by the rules that were read last.
func (n *Requester) NeedsRequests(rs *Receivers, receiver string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	own := n.rules[receiver]
	return n.rules == nil || !own.Limit.None() || rs.requestKind(receiver, own).keyed
}

// requestKind says which turn requests the keys of a receiver need.
type requestKind struct {
	keyed     bool
	onlyShare bool // see NewRequest.IfShare
}

func (rs *Receivers) requestKind(name string, r flowrows.Rules) requestKind {
	own := flow.Declared(rs.Registry.Receiver(name))
	return requestKind{
		keyed:     r.Keyed || rs.HasTargets(name),
		onlyShare: !r.PerKeySettings && !limitsKeys(r.Rules) && !limitsKeys(own),
	}
}

func limitsKeys(r flow.Rules) bool { return r.Ordered || !r.PerKey.None() }

// current returns the last rules after an error, and while another call reads them.
func (n *Requester) current(read func() ([]flowrows.RuleRow, error)) (map[string]flowrows.Rules, error) {
	n.mu.Lock()
	all := n.rules
	fresh := time.Since(n.readAt) < flowrows.Horizon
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
	all = map[string]flowrows.Rules{}
	for receiver, own := range flowrows.ByReceiver(rows) {
		all[receiver] = flowrows.RulesOf(own)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = all
	return all, nil
}

// Forget makes the next call read the rules.
func (n *Requester) Forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.readAt = time.Time{}
}

// ReceiverKey is a key of a receiver.
type ReceiverKey struct {
	Receiver string
	Key      stored.Key
}

// Fired collects the keys for which Fire holds rows. The values say whether they are ordered.
type Fired map[ReceiverKey]bool

// Hold returns the key of a delivery that Fire holds, or 0.
func (f *Fired) Hold(reg *waybill.Registry, d waybill.PlannedDelivery) stored.Key {
	if d.Target == "" {
		return 0
	}
	receiver := reg.Receiver(d.Receiver)
	if receiver == nil || receiver.Flow == nil {
		return 0
	}
	delayed := d.DueAt.After(time.Now()) || (d.DueAt.IsZero() && d.Delay > 0)
	if receiver.MaxEvents > 0 {
		// A call only finds held rows, and one that is due within the Delay holds up no later row. The margin is for a
		// subscriber's DueAt, which comes from the database's clock.
		delayed = time.Until(d.DueAt) > receiver.Delay+receiver.Delay/10
	}
	if !flow.Declared(receiver).Holds(delayed, false) {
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
