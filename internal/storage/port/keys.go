package port

import (
	"errors"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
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

// ErrOtherEvent is in the error for a dedupe key that another kind of event has.
var ErrOtherEvent = errors.New("a key only stands for one kind of event, so include the event's name in it")

// Refuse returns the results of Fire for an event whose dedupe key an earlier event has. That one's id is 0 if it is unknown,
// and so is its name if that is empty.
func Refuse(plan *waybill.Plan, earlier int64, name string) ([]int64, error) {
	// The Inbox derives its own keys from the whole message, so a copy is one whichever event a release makes of it.
	if name != "" && name != plan.Event.Name && !strings.HasPrefix(plan.DedupeKey, stored.InboxKeyPrefix) {
		return nil, fmt.Errorf("dedupe key %q is in use by an event named %s: %w", plan.DedupeKey, name, ErrOtherEvent)
	}
	if earlier == 0 {
		return nil, Key{Text: plan.DedupeKey}.InUse()
	}
	return []int64{earlier}, Key{Text: plan.DedupeKey}.InUse()
}

// Keys collects the keys of all events in one call.
type Keys map[Key]string // with the name of the event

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
		if name, isUsed := k[key]; isUsed {
			if err = key.InUse(); key.Place == 0 {
				_, err = Refuse(plan, 0, name)
			}
			return nil, fmt.Errorf("fire %s: the call has a key twice: %w", plan.Event.Name, err)
		}
		k[key] = plan.Event.Name
	}
	return added, nil
}
