package waybill

import "github.com/waybill-go/waybill/internal/base/recorded"

func init() {
	recorded.Replace = func(into, from any) {
		r, next := into.(*Registry), from.(*Registry)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.receivers, r.byKey, r.lanes = next.receivers, next.byKey, next.lanes
	}
}

// isRecorded reports whether the receiver was built from what its program has recorded, and so lacks its functions.
func (r *Receiver) isRecorded() bool { return r.Run == nil && r.RunTx == nil }
