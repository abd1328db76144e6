package executor

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/share"
)

// Otherwise a slot would stay free for the former key.
func TestKeysOfAReceiverHaveOneShare(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry()
	reg.Add(waybill.Receiver{Key: "new", Event: "x", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	reg.Rename("old", "new")
	s := newShares(Config{Policy: Policy{OwnQueues: true}, Lanes: []string{waybill.DefaultLane}, Slots: 10}, reg)
	if n := len(s.lane(waybill.DefaultLane).receivers); n != 1 || s.receivers["old"] != s.receivers["new"] {
		t.Errorf("the lane has %d shares, want one for both keys", n)
	}
}

// The advice of the command size relies on share.Spare.
func TestABusyReceiverLeavesTheSpareSlots(t *testing.T) {
	t.Parallel()
	for _, lanes := range [][]string{{"a"}, {"a", "a"}, {"a", "b"}, {"a", "a", "a"}, {"a", "b", "b"}, {"a", "b", "c", "d"}} {
		reg := waybill.NewRegistry()
		for i, lane := range lanes {
			reg.Add(waybill.Receiver{
				Key: fmt.Sprint("r", i), Event: "x", Options: waybill.Options{Lane: lane},
				Run: func(context.Context, *waybill.Delivery) error { return nil },
			})
		}
		synctest.Test(t, func(t *testing.T) {
			for slots := 1; slots <= 20; slots++ {
				s := newShares(Config{Policy: Policy{OwnQueues: true}, Lanes: lanes, Slots: slots}, reg)
				for _, r := range s.receivers {
					r.ended = time.Now()
				}
				busy := s.receivers["r0"]
				for s.mayTake(busy.lane) {
					busy.lane.running++
					busy.begin(time.Now())
				}
				if want := share.Spare(slots, len(lanes)); s.free() != want {
					t.Errorf("receivers in the lanes %v leave %d of %d slots, want %d", lanes, s.free(), slots, want)
				}
			}
		})
	}
}
