package worker

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
)

// Otherwise a slot would stay free for the former key.
func TestKeysOfAReceiverHaveOneShare(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry()
	reg.Add(waybill.Receiver{Key: "new", Event: "x", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	reg.Rename("old", "new")
	s := newShares(Config{Backend: local.New(), Lanes: []string{waybill.DefaultLane}, Slots: 10}, reg)
	if n := len(s.lane(waybill.DefaultLane).receivers); n != 1 || s.receivers["old"] != s.receivers["new"] {
		t.Errorf("the lane has %d shares, want one for both keys", n)
	}
}
