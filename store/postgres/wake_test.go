package postgres

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// No relay listens here, as behind a connection pooler.
func TestAChangeWakesTheRelaysOfItsLaneOrOfAllLanes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		type wakeUp struct{ AllLanes bool }
		woken := map[string]wakeUp{}
		for _, lane := range []string{"default", "mail"} {
			stop := b.store.operations.WakeOnOwnWork(lane, func(allLanes bool) { woken[lane] = wakeUp{allLanes} })
			defer stop()
		}
		for lane, want := range map[string]map[string]wakeUp{
			"mail": {"mail": {}},
			"":     {"default": {AllLanes: true}, "mail": {AllLanes: true}},
		} {
			clear(woken)
			if err := b.store.Notify(t.Context(), lane); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, woken); diff != "" {
				t.Errorf("the relays that a change to lane %q wakes (-want +got):\n%s", lane, diff)
			}
		}
	})
}
