package show

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// Name has the fields of ops.Name.
type Name struct{ Kind, Value string }

// The values of ops.NameKind.
const (
	kindStatus   = "status"
	kindReceiver = "receiver"
	kindEvent    = "event"
	kindTaskType = "task type"
	kindKey      = "key"
)

const (
	sampledDeliveries = 1000 // how many of the newest deliveries, and of the failed ones, show the keys in use
	maxNames          = 50
)

// FindNames is ops.FindNames.
func FindNames(ctx context.Context, st store.Store, word string) ([]Name, error) {
	known, err := namesInUse(ctx, st, word)
	if err != nil {
		return nil, err
	}
	var equal, similar []Name
	for _, name := range known {
		text := name.Value
		if name.Kind == kindReceiver {
			text = cmp.Or(stored.AsynqQueue(text), text)
		}
		switch {
		case word == text || word == name.Value || (name.Kind == kindReceiver && word == stored.ShownName(name.Value)):
			equal = append(equal, name)
		case name.Kind != kindStatus && strings.Contains(strings.ToLower(text), strings.ToLower(word)):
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
	add := func(kind, value string) {
		if value != "" {
			names[Name{Kind: kind, Value: value}] = true
		}
	}
	for _, status := range stored.StatusWords {
		add(kindStatus, status)
	}
	known, err := read.NamesOf(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, receiver := range known.ReceiverKeys() {
		add(kindReceiver, receiver)
	}
	events, err := read.EventNames(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, event := range events {
		if !strings.Contains(event, "*") && !strings.HasPrefix(event, "waybill.") {
			add(kindEvent, event)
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
		if err := read.ShowTasks(ctx, st, sample); err != nil {
			return nil, err
		}
		for _, d := range sample {
			add(kindReceiver, d.Receiver)
			add(kindTaskType, d.TaskType)
			if d.Target != d.TaskType { // a task without a key has its type as its target
				add(kindKey, d.Target)
			}
		}
	}
	return slices.SortedFunc(maps.Keys(names), func(a, b Name) int {
		return cmp.Or(cmp.Compare(a.Value, b.Value), cmp.Compare(a.Kind, b.Kind))
	}), nil
}
