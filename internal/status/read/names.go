package read

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// Names says which lanes exist, and which lane a receiver has.
//
// The registry alone is not enough, because an operator's command can run without the declarations. So relays
// report the receivers of their lane in their heartbeats. The registry decides first, then the processes, then the
// subscriptions, and last the pauses, so that an operator can still resume a receiver that no program declares.
type Names struct {
	Registry *waybill.Registry
	Renames  Renames

	identity.Identity
	processes     []store.Process             // the most reliable first
	subscriptions []subscription.Subscription // can be nil
	pauses        []store.Pause               // can be nil
}

// NamesOf also reads the subscriptions, the pauses, and the processes that have ended today.
func NamesOf(ctx context.Context, st store.Store) (*Names, error) {
	pauses, err := st.Pauses(ctx)
	if err != nil {
		return nil, err
	}
	processes, err := st.Processes(ctx)
	if err != nil {
		return nil, err
	}
	// The newest heartbeat decides, because a receiver can move to another lane.
	slices.SortStableFunc(processes, func(a, b store.Process) int { return a.SeenAt.Compare(b.SeenAt) })
	slices.Reverse(processes)
	subscriptions, err := Subscriptions(ctx, st)
	if err != nil {
		return nil, err
	}
	own, err := identity.Of(ctx, st)
	if err != nil {
		return nil, err
	}
	registry := st.Info().Registry
	return &Names{
		Registry: registry, Renames: renamesOf(registry, processes),
		Identity: own, processes: processes, subscriptions: subscriptions, pauses: pauses,
	}, nil
}

// Advise makes the commands in a text apply to this store, wherever they are pasted.
func (n *Names) Advise(text string) string { return command.Address{Store: n.Flags()}.Apply(text) }

// Advise is Names.Advise for a caller that needs nothing else from Names.
func Advise(ctx context.Context, st store.Store, text string) string {
	return command.Address{Store: identity.FlagsOf(ctx, st)}.Apply(text)
}

// OnlyHere ends a SELECT for PostgreSQL, so that it does nothing if it is pasted into a session with another store.
func (n *Names) OnlyHere() string {
	if n.ID == "" {
		return ""
	}
	return ` FROM "` + n.Namespace + `".declaration WHERE name = ` + command.Literal(n.ID) +
		` AND current_database() = ` + command.Literal(n.Database)
}

// Subscriptions returns none if the role may not read them.
func Subscriptions(ctx context.Context, st store.Store) ([]subscription.Subscription, error) {
	subscriptions, err := subscription.TableOf(st).Active(ctx)
	if sqldb.IsDenied(err) { // a role for monitoring can lack the rights on the tables of a later migration
		return nil, nil
	}
	return subscriptions, err
}

// LaneOf returns the lane of a receiver, or "" if it is unknown.
func (n *Names) LaneOf(receiver string) string {
	if declared := n.Registry.Receiver(receiver); declared != nil {
		return declared.Lane
	}
	for _, process := range n.processes {
		if process.Queue != nil && len(process.Lanes) == 1 && slices.Contains(process.Queue.Receivers, receiver) {
			return process.Lanes[0]
		}
	}
	for _, subscription := range n.subscriptions {
		if subscription.Receiver == receiver {
			return subscription.Lane
		}
	}
	for _, pause := range slices.Backward(n.pauses) {
		if pause.Receiver == receiver && receiver != "" {
			return pause.Lane
		}
	}
	return ""
}

// LaneNames returns the names of all lanes, sorted.
func (n *Names) LaneNames() []string {
	lanes := slices.Collect(maps.Keys(n.Registry.Lanes()))
	for _, process := range n.processes {
		lanes = append(lanes, process.Lanes...)
	}
	for _, pause := range n.pauses {
		lanes = append(lanes, pause.Lane)
	}
	for _, subscription := range n.subscriptions {
		lanes = append(lanes, subscription.Lane)
	}
	return SortedSet(lanes)
}

// ReceiverKeys returns the receivers that have a known lane, sorted.
func (n *Names) ReceiverKeys() (keys []string) {
	for _, declared := range n.Registry.Receivers("") {
		keys = append(keys, declared.Key)
	}
	for _, process := range n.processes {
		if process.Queue != nil {
			keys = append(keys, process.Queue.Receivers...)
		}
	}
	for _, pause := range n.pauses {
		keys = append(keys, pause.Receiver)
	}
	for _, subscription := range n.subscriptions {
		keys = append(keys, subscription.Receiver)
	}
	return slices.DeleteFunc(SortedSet(keys), func(key string) bool { return n.LaneOf(key) == "" })
}

// Resolve returns the lane that an operator means by a lane, a receiver or both. It refuses unknown names,
// because they are probably misspelled.
func (n *Names) Resolve(lane, receiver string) (string, error) {
	if receiver == "" {
		if known := n.LaneNames(); !slices.Contains(known, lane) {
			return "", UnknownLane(lane, known)
		}
		return lane, nil
	}
	found := n.LaneOf(receiver)
	switch {
	case found == "":
		return "", UnknownReceiver(receiver, n.ReceiverKeys())
	case lane != "" && lane != found:
		return "", input.Errorf("%s is in lane %s, not in %s: correct or omit the lane",
			quotedReceiver(receiver), found, lane)
	}
	return found, nil
}

// AsynqQueueOf returns the queue of an Asynq Outbox's lane, or "".
func (n *Names) AsynqQueueOf(lane string) string {
	for _, key := range n.ReceiverKeys() {
		if queue := stored.AsynqQueue(key); queue != "" && n.LaneOf(key) == lane {
			return queue
		}
	}
	return ""
}

// ListLanes names lanes in a sentence. The users of an Asynq Outbox know its lanes as queues.
func (n *Names) ListLanes(lanes ...string) string {
	var own, queues []string
	for _, lane := range lanes {
		if queue := n.AsynqQueueOf(lane); queue != "" {
			queues = append(queues, "queue "+queue)
		} else {
			own = append(own, lane)
		}
	}
	switch len(own) {
	case 0:
		return phrase.List(queues)
	case 1:
		return phrase.List(append([]string{"the lane " + own[0]}, queues...))
	}
	return "the lanes " + phrase.List(append(own, queues...))
}

// Renames has the current key for each former key of a receiver.
type Renames map[string]string

// renamesOf also asks the rows of relays, because commands can run without the declarations. The
// registry decides first, and then the newest relay.
func renamesOf(registry *waybill.Registry, processes []store.Process) Renames {
	found := Renames{}
	add := func(former, key string) {
		key = found.Current(key)
		if key != "" && key != former && found[former] == "" {
			found[former] = key
		}
	}
	for _, receiver := range registry.Receivers("") {
		add(receiver.Key, receiver.RenamedTo())
	}
	newestFirst := func(a, b store.Process) int { return b.StartedAt.Compare(a.StartedAt) }
	for _, process := range slices.SortedFunc(slices.Values(processes), newestFirst) {
		if process.Queue != nil {
			for former, key := range process.Queue.Renamed {
				add(former, key)
			}
		}
	}
	return found
}

// Current returns the key that a receiver has now.
func (r Renames) Current(key string) string { return cmp.Or(r[key], key) }

// Keys returns the current and the former keys of a receiver, sorted. For the empty key it returns only that.
func (r Renames) Keys(key string) []string {
	keys := []string{r.Current(key)}
	for former, current := range r {
		if current == keys[0] {
			keys = append(keys, former)
		}
	}
	slices.Sort(keys)
	return keys
}
