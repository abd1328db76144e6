package legacy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/cli/demo"
	"github.com/waybill-go/waybill/ops"
)

type keys = map[string]any

// extended is the JSON object of a struct with more keys. Those that it has keep their place.
type extended struct {
	value any
	more  keys
}

func (e extended) MarshalJSON() ([]byte, error) {
	names, values, err := fieldsOf(e.value)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(e.more)) {
		if values[name] == nil {
			names = append(names, name)
		}
		values[name] = e.more[name]
	}
	var pairs [][]byte
	for _, name := range names {
		text, err := marshal(values[name])
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, fmt.Appendf(nil, "%q:%s", name, text))
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(pairs, []byte(","))), nil
}

// fieldsOf returns the keys of a struct's JSON object in their order, and their values.
func fieldsOf(object any) (names []string, values keys, err error) {
	text, err := marshal(object)
	if err != nil {
		return nil, nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	if _, err := decoder.Token(); err != nil { // the opening brace
		return nil, nil, err
	}
	values = keys{}
	for decoder.More() {
		token, _ := decoder.Token() // Decode reports its error too
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return nil, nil, err
		}
		name := fmt.Sprint(token)
		names = append(names, name)
		values[name] = value
	}
	return names, values, nil
}

// marshal does not escape HTML, like the rest of the output.
func marshal(value any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return text.Bytes(), err
}

// DemoJSON adds the old keys to the output of demo.
func DemoJSON(s demo.Summary) any {
	return extended{s, keys{"dead": s.Failed, "owed": s.Deliveries - s.Succeeded - s.Failed, "stale_copies": s.Refused}}
}

// LanesJSON adds the old keys to the output of lanes.
func LanesJSON(lanes []*ops.Lane) any { return extendLanes(lanes) }

func extendLanes(lanes []*ops.Lane) (all []extended) {
	for _, lane := range lanes {
		more := keys{"handoff_lease_seconds": lane.QueueLease}
		if pause := lane.Pause; pause != nil && !pause.Until.IsZero() {
			more["pause"] = extended{pause, keys{"left_seconds": pause.Left.Seconds()}}
		}
		all = append(all, extended{lane, more})
	}
	return all
}
