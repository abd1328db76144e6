//go:build system || soak

package upgrade_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/store"
)

// The test continues after testdata/format10/keys.go.
func TestKeysAndSharedRatesOfFormat10(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(10).migrate()

		var fired []string
		waybill.EveryKey(b.options.Registry, "scan", func(key string, at time.Time) (waybill.Event, error) {
			fired = append(fired, key+at.Format(" 02T15:04"))
			return waybill.Event{Name: "scan.due", Payload: []byte(`{}`)}, nil
		})
		b.options.Registry.Add(waybill.Receiver{
			Key: "crm.update", Event: "contact", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Options: waybill.Options{Flow: &waybill.Flow{SharedRate: "crm", Limit: waybill.Limit{Rate: 1, Per: time.Hour}}},
		})
		st := b.open()
		for _, after := range []time.Duration{2 * time.Minute, 3 * time.Hour, 24 * time.Hour} {
			b.must(schedule.FireKeysAt(b.Context(), st, quiet, recordedAt.Add(after)))
		}
		slices.Sort(fired)
		b.equal("fired", fired, []string{"Müller 05T06:00", "changed 04T06:00", "changed 04T09:00", "failing 04T06:00", "failing 05T06:00"})

		var claimed []int
		for _, after := range []time.Duration{30 * time.Minute, 61 * time.Minute} {
			setClock(st, recordedAt.Add(after))
			rows, err := st.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"crm.update"}, Limit: 1, Slots: 10, Lease: time.Minute})
			b.must(err)
			claimed = append(claimed, len(rows))
		}
		b.equal("claims before and after the reserved time", claimed, []int{0, 1})
	})
}
