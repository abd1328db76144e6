package incoming_test

import (
	"context"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
)

func TestLatestRowOfAKeyRuns(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insert("a1", "b1", "a2", "a3")
		b.once()
		var ran []string
		for _, d := range b.deliver() {
			j, err := waybill.Decode[job](b.registry, d.Event)
			b.check(err)
			ran = append(ran, d.Receiver+" "+j.Name)
		}
		slices.Sort(ran)
		if want := []string{"cache a3", "cache b1", "crm a1", "crm a2", "crm a3", "crm b1"}; !slices.Equal(ran, want) {
			b.Errorf("ran %q, want %q", ran, want)
		}
	}, func(b *testBundle) {
		waybill.On(b.registry, "cache", func(ctx context.Context, _ job) error { return b.record(ctx) },
			waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(job.key), Ordered: true, Latest: true}})
	})
}
