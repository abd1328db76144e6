package heartbeat

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/panics"
)

// ManyKeyless is the number of deliveries without a key from which Flow.Key is probably wrong, if none has had one.
const ManyKeyless = 10

// CountKey returns how many deliveries of a receiver have had no key, or 0 if this one does not count. It stops counting
// at the first key. It calls Flow.Key again, because a release without that function also fires without keys.
func (r *Reports) CountKey(ctx context.Context, receiver *waybill.Receiver, d *waybill.Delivery) int {
	if receiver.Flow == nil || receiver.Flow.Key == nil || d.Attempt > 1 {
		return 0
	}
	if _, keyed := r.keyed.Load(receiver.Key); keyed {
		return 0
	}
	keyless := d.Target == "" && lacksKey(ctx, receiver, d.Event)
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, keyed := r.keyed.Load(receiver.Key); keyed || !keyless {
		r.keyed.Store(receiver.Key, true)
		delete(r.keyless, receiver.Key)
		return 0
	}
	if r.keyless == nil {
		r.keyless = map[string]int{}
	}
	r.keyless[receiver.Key]++
	return r.keyless[receiver.Key]
}

func lacksKey(ctx context.Context, receiver *waybill.Receiver, event *waybill.Event) bool {
	defer panics.Catch(new(error))
	targets, err := receiver.Targets(ctx, event)
	return err == nil && targets[0].Name == ""
}
