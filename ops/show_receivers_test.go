package ops_test

import (
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// undeclaring returns a store without declarations. Its relay has renamed crm to crm.sync.
func undeclaring(t *testing.T) *sqlite.Store {
	t.Helper()
	st := sqlitetest.Memory(t, waybill.NewRegistry("shop"))
	keys := []string{"crm.sync", "crm", "daily", "unused"}
	if err := st.Heartbeat(t.Context(), store.Process{
		ID: "relay", Kind: "relay", Lanes: []string{"slow"}, Receivers: keys, StartedAt: time.Now(),
		Queue: &store.QueueState{Receivers: keys, Renamed: map[string]string{"crm": "crm.sync"}},
	}); err != nil {
		t.Fatal(err)
	}
	return st
}

func TestDailyReceiverIsQuiet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := undeclaring(t)
		for hours, tally := range map[time.Duration]store.Tally{
			2: {Receiver: "crm", Succeeded: 1}, 30: {Receiver: "daily", Succeeded: 1}, 0: {Receiver: "daily", Failed: 1},
		} {
			st.SetClockOffset(-hours * time.Hour)
			if err := st.AddTally(t.Context(), []store.Tally{tally}); err != nil {
				t.Fatal(err)
			}
		}
		st.SetClockOffset(0)
		for hours, want := range map[time.Duration][]string{0: {"crm.sync", "daily", "unused"}, 26: {"daily", "unused"}, 48: {"unused"}} {
			quiet, err := ops.LastSuccesses(t.Context(), st, hours*time.Hour)
			if err != nil || !slices.EqualFunc(quiet, want, func(s ops.Success, key string) bool { return s.Receiver == key }) {
				t.Errorf("quiet for %d hours: got %v (%v), want %v", hours, quiet, err, want)
			}
		}
	})
}
