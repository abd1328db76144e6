package record_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRefusedWritesAffectOnlyThemselves(t *testing.T) {
	t.Parallel()
	const refused = `new.answer = 'text' OR new.delivery_id = 2 AND new.outcome = 'succeeded' OR new.delivery_id = 3`
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "a", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		ctx, st := t.Context(), db.Open(reg)
		want := []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Running, waybill.Succeeded, waybill.Pending}
		var writes []*record.Write
		var queued waybill.Message
		for range want {
			_, err := st.FireAll(ctx, waybill.Event{Name: "e", Payload: []byte(`{}`)})
			must(t, err)
			rows, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"a"}, Limit: 1, Lease: time.Hour})
			must(t, err)
			queued = rows[0].Message
			taken, err := st.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{queued}})
			must(t, err)
			writes = append(writes, &record.Write{Ack: store.Ack{Message: taken[0].Claim(), Status: waybill.Succeeded}})
		}
		writes[0].Answer = "text"
		writes[4] = record.Release(queued, 0, nil) // as after a take without an answer
		writes[4].Taker = "worker"
		send := func(times int) {
			for range times {
				var left []*record.Write
				for _, w := range writes {
					if !w.Done {
						left = append(left, w)
					}
				}
				record.Send(ctx, st, left)
			}
		}

		db.Exec(`ALTER TABLE #history RENAME COLUMN answer TO gone`) // every outcome fails, so none is at fault
		send(3 * record.Tries)
		db.Exec(`ALTER TABLE #history RENAME COLUMN gone TO answer`)
		check := `ALTER TABLE #history ADD CHECK (NOT (` + strings.ReplaceAll(refused, "new.", "") + `))`
		db.Exec(stores.Pick(db, map[string]string{
			"postgres": check,
			"mysql":    check,
			"sqlite":   `CREATE TRIGGER refuse BEFORE INSERT ON #history WHEN ` + refused + ` BEGIN SELECT RAISE(ABORT, 'no'); END`,
		}))
		if send(1); !writes[3].Done {
			t.Errorf("an outcome waits for refused ones: %v", writes[3].Err)
		}
		send(3 * record.Tries)
		for i, w := range writes {
			found, err := st.Deliveries(ctx, store.Filter{IDs: []int64{w.DeliveryID}})
			must(t, err)
			if d := found[0]; !w.Done || d.Status != want[i] || strings.Contains(d.LastError, "refuses the outcome") != (i < 2) {
				t.Errorf("%+v left its row %s with error %q, want %s", w, d.Status, d.LastError, want[i])
			}
		}
	})
}
