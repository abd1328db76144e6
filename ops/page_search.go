package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/input"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/ops/internal/show"
	"github.com/waybill-go/waybill/store"
)

// StatusCount is how many deliveries have a status. It is plumbing for the commands and the dashboard.
type StatusCount struct {
	Deliveries int
	Exact      bool // otherwise there can be more
}

// Statuses returns the statuses of deliveries: failed, and then the others in the order of a delivery's life.
// It is plumbing for the commands and the dashboard.
func Statuses() []waybill.Status { return show.Statuses() }

// CountByStatus counts the deliveries that a filter selects with each status. The empty status has their sum.
// It is plumbing for the commands and the dashboard.
func CountByStatus(ctx context.Context, st store.Store, filter store.Filter) (map[waybill.Status]StatusCount, error) {
	found, err := show.CountByStatus(ctx, st, filter)
	if err != nil {
		return nil, typed(err)
	}
	counts := map[waybill.Status]StatusCount{}
	for status, count := range found {
		counts[status] = StatusCount(count)
	}
	return counts, nil
}

// CountIncoming returns how many incoming rows there are, and how many of them cannot be fired.
// It is plumbing for the commands and the dashboard.
func CountIncoming(ctx context.Context, st store.Store) (all, failed int64, err error) {
	state, err := port.Of(st).IncomingState(ctx)
	return state.Waiting + state.Failed, state.Failed, err
}

// Name is a value by which a store.Filter can select deliveries. It is plumbing for the commands and the dashboard.
type Name struct {
	Kind  NameKind
	Value string
}

// NameKind says which field of a store.Filter takes a Name. It is plumbing for the commands and the dashboard.
type NameKind string

// The kinds of names are plumbing for the commands and the dashboard.
const (
	KindStatus   NameKind = "status"
	KindReceiver NameKind = "receiver"
	KindEvent    NameKind = "event"
	KindTaskType NameKind = "task type"
	KindKey      NameKind = "key"
)

// FindNames returns what a word can mean: the names that are equal to it, or else at most 50 that contain it in
// any case. It finds an old key only by its whole name, and a task type only among new or failed tasks, unless
// its tasks have no keys. It is plumbing for the commands and the dashboard.
func FindNames(ctx context.Context, st store.Store, word string) (names []Name, err error) {
	found, err := show.FindNames(ctx, st, word)
	for _, name := range found {
		names = append(names, Name{NameKind(name.Kind), name.Value})
	}
	return names, typed(err)
}

// LaneOrReceiver returns what a name means for Pause and Resume: a lane, or else a receiver. But a lane
// without receivers gives way to an Asynq queue with its name, because the lane "default" always exists.
// It is plumbing for the commands and the dashboard.
func LaneOrReceiver(ctx context.Context, st store.Store, name string) (lane, receiver string, err error) {
	known, err := read.NamesOf(ctx, st)
	if err != nil {
		return name, "", err
	}
	if slices.Contains(known.LaneNames(), name) {
		inUse := slices.ContainsFunc(known.ReceiverKeys(), func(key string) bool { return known.LaneOf(key) == name })
		if queue := stored.AsynqOutbox(name); !inUse && known.LaneOf(queue) != "" {
			return "", queue, nil
		}
		return name, "", nil
	}
	if receiver, err = ReceiverKey(ctx, st, name); err != nil || known.LaneOf(receiver) != "" {
		return "", receiver, err
	}
	text := UnknownLane(name, known.LaneNames()).Error()
	if receivers := known.ReceiverKeys(); len(receivers) > 0 {
		text += ", or one of the receivers " + strings.Join(phrase.ShownNames(receivers), ", ")
	}
	return "", "", typed(input.NotFoundf("%s", text))
}

// ReceiverName returns what people read for the key of a receiver. That is "queue bulk" for the queue bulk of an
// Asynq Outbox, and otherwise the key. It is plumbing for the commands and the dashboard.
func ReceiverName(key string) string { return stored.ShownName(key) }

// ReceiverKey returns the key for a name that an operator has typed. For the queue bulk of an Asynq Outbox that
// can be "bulk", "queue bulk" or "queue:bulk", unless a receiver has this key. Any other name stays unchanged.
// It is plumbing for the commands and the dashboard.
func ReceiverKey(ctx context.Context, st store.Store, name string) (string, error) {
	if name == "" || stored.OfOutbox(name) {
		return name, nil
	}
	known, err := read.NamesOf(ctx, st)
	if err != nil || known.LaneOf(name) != "" {
		return name, err
	}
	keys := known.ReceiverKeys()
	counts, err := st.Counts(ctx) // a stopped program reports no receivers
	if err != nil {
		return name, err
	}
	for _, count := range counts {
		keys = append(keys, count.Receiver)
	}
	for _, key := range []string{
		name,
		stored.AsynqOutbox(name),
		stored.AsynqOutbox(strings.TrimPrefix(name, "queue ")),
		stored.AsynqOutbox(strings.TrimPrefix(name, "queue:")),
	} {
		if slices.Contains(keys, key) {
			return key, nil
		}
	}
	return name, nil
}
