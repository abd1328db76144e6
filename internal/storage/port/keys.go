package port

import (
	"fmt"

	"github.com/waybill-go/waybill"
)

// Key is a key that only one event can have. Place 0 has the dedupe keys. Places 1 and 2
// have the first and the second unique keys of deliveries.
type Key struct {
	Place int
	Text  string
}

// InUse returns the error of Fire for the key.
func (k Key) InUse() error {
	kind := "dedupe key"
	if k.Place > 0 {
		kind = "unique key"
	}
	return fmt.Errorf("%s %w", kind, &waybill.DuplicateError{Key: k.Text})
}

// Keys collects the keys of all events in one call.
type Keys map[Key]bool

// Add returns the keys of the next event, or an error if the call has one of them twice.
func (k Keys) Add(plan *waybill.Plan) (added []Key, err error) {
	if plan.DedupeKey != "" {
		added = append(added, Key{0, plan.DedupeKey})
	}
	for _, delivery := range plan.Deliveries {
		for i, text := range delivery.UniqueKeys {
			if text != "" {
				added = append(added, Key{i + 1, text})
			}
		}
	}
	for _, key := range added {
		if k[key] {
			return nil, fmt.Errorf("fire %s: the call has a key twice: %w", plan.Event.Name, key.InUse())
		}
		k[key] = true
	}
	return added, nil
}
