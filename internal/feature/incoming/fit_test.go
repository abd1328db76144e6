package incoming_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// renamedJob is version 3 of job.
type renamedJob struct{ Title, Name string }

// receiveJobs adds receivers that decode their events in other ways than On, and record what they have read.
func receiveJobs[T any](b *testBundle, reg *waybill.Registry, title func(T) string) {
	record := func(ctx context.Context, read string) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.ran = append(b.ran, &waybill.Delivery{Receiver: waybill.DeliveryFrom(ctx).Receiver, Target: read})
		return nil
	}
	waybill.OnEach(reg, "each", func(_ context.Context, event T) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "to " + title(event)}}, nil
	}, func(ctx context.Context, _ T, target string) error { return record(ctx, target) })
	once := waybill.Options{MaxAttempts: 1}
	reg.Add(waybill.Receiver{Key: "raw", Event: "job", Options: once, Run: func(ctx context.Context, d *waybill.Delivery) error {
		event, err := waybill.Decode[T](reg, d.Event)
		if err != nil {
			return err
		}
		return record(ctx, title(event))
	}})
}

func TestNewerVersionWaitsForItsRelease(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.db.Exec(`INSERT INTO #incoming (name, version, payload) VALUES ('job', 3, '{"Title": "a1", "Name": ""}')`)
		stop := b.serve(b.store, bridge.Options{})
		time.Sleep(10 * time.Second)
		stop()
		b.wantLeft(0, 0)
		if len(b.ran) > 0 {
			b.Fatalf("the old release has run %s for %q", b.ran[0].Receiver, b.ran[0].Target)
		}

		reg := waybill.NewRegistry("shop")
		waybill.Declare[renamedJob](reg, "job", waybill.EventOptions{
			Version: 3, Upgrade: func(payload json.RawMessage, _ int) (json.RawMessage, error) { return payload, nil },
		})
		title := func(j renamedJob) string { return j.Title }
		waybill.On(reg, "crm", func(ctx context.Context, _ renamedJob) error { return b.record(ctx) },
			waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(title), Ordered: true}})
		receiveJobs(b, reg, title)
		b.db.Advance(2 * time.Minute)
		stop = b.serve(b.db.Open(reg), bridge.Options{})
		poll.Until(b, "three runs", func() bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			return len(b.ran) == 3
		})
		stop()
		var got []string
		for _, d := range b.ran {
			got = append(got, d.Receiver+" "+d.Target)
		}
		if slices.Sort(got); !slices.Equal(got, []string{"crm a1", "each to a1", "raw a1"}) {
			b.Errorf("the new release has run %q", got)
		}
	}, func(b *testBundle) { receiveJobs(b, b.registry, func(j job) string { return j.Name }) })
}

func TestRowThatDoesNotFitItsTypeFails(t *testing.T) {
	type paid struct{ OrderID, Cents int }
	onEachStore(t, func(b *testBundle) {
		b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('paid', '{"order_id": 7, "cents": 5}'), ('paid', '{"sum": 5}')`)
		stop := b.serve(b.store, bridge.Options{})
		var failed []store.Delivery
		poll.Until(b, "two failed deliveries", func() bool {
			var err error
			failed, err = b.store.Deliveries(b.Context(), store.Filter{Status: waybill.Failed})
			b.check(err)
			return len(failed) == 2
		})
		stop()
		if len(b.ran) > 0 || !strings.Contains(failed[0].LastError, `"OrderID"`) || !strings.Contains(failed[1].LastError, `"OrderID"`) {
			b.Errorf("the receiver ran %d times, and the failed deliveries are %+v", len(b.ran), failed)
		}
	}, func(b *testBundle) {
		waybill.Declare[paid](b.registry, "paid")
		waybill.On(b.registry, "book", func(ctx context.Context, _ paid) error { return b.record(ctx) })
	})
}
