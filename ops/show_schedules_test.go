package ops_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestSchedulesShowTheSpecsOfRunningRelays(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		_, err := schedule.TableOf(b.Store).Write(b.Context(), schedule.Row{
			Name:    "report",
			Current: schedule.Line{Spec: "@daily", Next: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)},
			Former:  schedule.Line{Spec: "@yearly", Next: time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC)},
		})
		b.must(err)
		for _, step := range []struct{ starts, want string }{
			{"", `"@daily" "" 2000, overdue true, 0 relays`},
			{"@yearly", `"@yearly" "" 2999, overdue false, 1 relays`},
			{"@daily", `"@daily" "@yearly" 2000, overdue true, 2 relays`},
		} {
			if step.starts != "" {
				state := &store.QueueState{Schedules: map[string]string{"report": step.starts}}
				b.must(b.Heartbeat(b.Context(), store.Process{ID: step.starts, Kind: "relay", Queue: state}))
			}
			all, err := ops.Schedules(b.Context(), b)
			b.must(err)
			s := all[0]
			equal(b, "schedule", fmt.Sprintf("%q %q %d, overdue %t, %d relays", s.Spec, s.OtherSpec, s.Next.Year(), s.Overdue > 0, s.Relays), step.want)
		}
	})
}
