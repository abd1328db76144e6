package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Name is a value by which a store.Filter can select deliveries.
type Name struct {
	Kind  NameKind
	Value string
}

// NameKind says which field of a store.Filter takes a Name.
type NameKind string

// These are the kinds of names.
const (
	KindStatus   NameKind = "status"
	KindReceiver NameKind = "receiver"
	KindEvent    NameKind = "event"
	KindTaskType NameKind = "task type"
	KindKey      NameKind = "key"
)

const (
	sampledDeliveries = 1000 // how many of the newest deliveries, and of the failed ones, show the keys in use
	maxNames          = 50
)

// FindNames returns what a word can mean: the names that are equal to it, or else at most 50 that contain it in
// any case. It finds an old key only by its whole name, and a task type only among new or failed tasks, unless
// its tasks have no keys.
func FindNames(ctx context.Context, st store.Store, word string) ([]Name, error) {
	known, err := namesInUse(ctx, st, word)
	if err != nil {
		return nil, err
	}
	var equal, similar []Name
	for _, name := range known {
		text := name.Value
		if name.Kind == KindReceiver {
			text = cmp.Or(stored.AsynqQueue(text), text)
		}
		switch {
		case word == text || word == name.Value || (name.Kind == KindReceiver && word == stored.ShownName(name.Value)):
			equal = append(equal, name)
		case name.Kind != KindStatus && strings.Contains(strings.ToLower(text), strings.ToLower(word)):
			similar = append(similar, name)
		}
	}
	if len(equal) > 0 {
		return equal, nil
	}
	return similar[:min(len(similar), maxNames)], nil
}

// namesInUse returns sorted names. They include key, if a delivery has it.
func namesInUse(ctx context.Context, st store.Store, key string) ([]Name, error) {
	names := map[Name]bool{}
	add := func(kind NameKind, value string) {
		if value != "" {
			names[Name{Kind: kind, Value: value}] = true
		}
	}
	for _, status := range stored.StatusWords {
		add(KindStatus, status)
	}
	known, err := read.NamesOf(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, receiver := range known.ReceiverKeys() {
		add(KindReceiver, receiver)
	}
	events, err := read.EventNames(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, event := range events {
		if !strings.Contains(event, "*") && !strings.HasPrefix(event, "waybill.") {
			add(KindEvent, event)
		}
	}
	for _, filter := range []store.Filter{
		{Limit: sampledDeliveries},
		{Status: waybill.Failed, Limit: sampledDeliveries},
		{Target: key, Limit: 1},
	} {
		sample, err := st.Deliveries(ctx, filter)
		if err != nil {
			return nil, err
		}
		read.ShowPlaceholders(sample)
		if err := read.ShowOutboxFields(ctx, st, sample); err != nil {
			return nil, err
		}
		for _, d := range sample {
			add(KindReceiver, d.Receiver)
			add(KindTaskType, d.TaskType)
			if d.Target != d.TaskType { // a task without a key has its type as its target
				add(KindKey, d.Target)
			}
		}
	}
	return slices.SortedFunc(maps.Keys(names), func(a, b Name) int {
		return cmp.Or(cmp.Compare(a.Value, b.Value), cmp.Compare(a.Kind, b.Kind))
	}), nil
}

// LaneOrReceiver returns what a name means for Pause and Resume: a lane, or else a receiver. But a lane
// without receivers gives way to an Asynq queue with its name, because the lane "default" always exists.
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
	text := read.UnknownLane(name, known.LaneNames()).Error()
	if receivers := known.ReceiverKeys(); len(receivers) > 0 {
		text += ", or one of the receivers " + strings.Join(phrase.ShownNames(receivers), ", ")
	}
	return "", "", input.NotFoundf("%s", text)
}

// ReceiverKey returns the key for a name that an operator has typed. For the queue bulk of an Asynq Outbox that
// can be "bulk", "queue bulk" or "queue:bulk", unless a receiver has this key. Any other name stays unchanged.
func ReceiverKey(ctx context.Context, st store.Store, name string) (string, error) {
	if name == "" || stored.OfOutbox(name) {
		return name, nil
	}
	known, err := read.NamesOf(ctx, st)
	if err != nil || known.LaneOf(name) != "" {
		return name, err
	}
	keys, err := figures.TableOf(st).Receivers(ctx) // a stopped program reports no receivers
	if err != nil {
		return name, err
	}
	keys = append(keys, known.ReceiverKeys()...)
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
