package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// Name is a value by which a store.Filter can select deliveries.
type Name struct {
	Kind  NameKind
	Value string
}

// NameKind says which field of a store.Filter takes a Name.
type NameKind string

// The kinds of names.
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
		case word == text || word == name.Value || name.Kind == KindReceiver && word == ReceiverName(name.Value):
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
	for _, status := range Statuses() {
		add(KindStatus, string(status))
	}
	known, err := readDirectory(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, receiver := range known.receivers() {
		add(KindReceiver, receiver)
	}
	events, err := eventNamesInUse(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, event := range events {
		add(KindEvent, event)
	}
	for _, filter := range []store.Filter{
		{Limit: sampledDeliveries},
		{Status: waybill.Failed, Limit: sampledDeliveries},
		{Target: key, Limit: 1},
	} {
		sample, _, err := List(ctx, st, filter)
		if err != nil {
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

// eventNamesInUse returns the names that receivers declare or that new events have, except Waybill's own.
func eventNamesInUse(ctx context.Context, st store.Store) (names []string, err error) {
	for _, declared := range st.Info().Registry.Receivers("") {
		names = append(names, eventsOf(declared)...)
	}
	routes, err := st.Routes(ctx, time.Time{}, newestEvents)
	for _, route := range routes {
		names = append(names, route.Event)
	}
	return slices.DeleteFunc(sortedSet(names), func(name string) bool {
		return strings.Contains(name, "*") || strings.HasPrefix(name, "waybill.")
	}), err
}
