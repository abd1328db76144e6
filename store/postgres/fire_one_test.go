package postgres

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestOneEventGetsTheRowsOfABatch(t *testing.T) {
	t.Parallel()
	const describe = `
SELECT (to_jsonb(e) - '{id,uid,recorded_at,correlation_id,dedupe_key}'::text[])::text
       || (dedupe_key IS NULL) || replace(correlation_id, uid::text, 'uid') || substr(uid::text, 15, 1)
       || ARRAY(SELECT (to_jsonb(d) - '{id,event_id,available_at,due_at}'::text[])::text || (available_at = due_at)
                       || CASE WHEN due_at > '2200-01-01' THEN extract(epoch FROM due_at)::text
                               ELSE (due_at - recorded_at)::text END
                  FROM waybill.delivery AS d WHERE event_id = e.id ORDER BY id)::text
  FROM waybill.event AS e WHERE id = $1`
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		times := []time.Time{{}, time.Date(2222, 1, 2, 3, 4, 5, 6000, time.UTC), time.Unix(1, 0)}
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "each", Event: "e", Options: waybill.Options{Delay: time.Hour},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(_ context.Context, e *waybill.Event) (targets []waybill.Target, err error) {
				n, err := strconv.Atoi(string(e.Payload))
				for i := range n {
					targets = append(targets,
						waybill.Target{Name: fmt.Sprintf(`'{"\%d`, n-i), MaxAttempts: i, DueAt: times[(n+i)%3]})
				}
				return targets, err
			},
		})
		for i := range 2 * (maxListed + 2) {
			event := func(key string) any {
				e := waybill.Event{Name: "e", Version: 3, Payload: []byte(strconv.Itoa(i / 2))}
				if i%2 == 0 {
					return e
				}
				return waybill.Envelope{Event: e, DedupeKey: fmt.Sprint(key, i), Headers: map[string]string{"a": "b"},
					CorrelationID: "c", OccurredAt: times[2], Keep: time.Hour}
			}
			batch, err := b.store.FireAll(t.Context(), event("a"), event("b"))
			if err != nil {
				t.Fatal(err)
			}
			tx := begin()
			one, err := b.store.Fire(t.Context(), tx.Tx, event("c"))
			if err != nil || tx.commit() != nil {
				t.Fatal(err)
			}
			var rows [2]string
			for i, id := range []int64{one, batch[0]} {
				if err := b.pool.QueryRow(t.Context(), describe, id).Scan(&rows[i]); err != nil {
					t.Fatal(err)
				}
			}
			if rows[0] != rows[1] {
				t.Errorf("alone:      %s\nin a batch: %s", rows[0], rows[1])
			}
		}
	})
}

func TestOneEventBindsNoArrays(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		if err := b.store.Check(t.Context()); err != nil { // else Fire first tries the statement for old tables
			t.Fatal(err)
		}
		b.fire(1)
		const prepared = `SELECT count(*) FROM pg_prepared_statements WHERE statement ~ 'INTO\swaybill.event'
       AND parameter_types::text !~ '\['`
		if n := count(t, b.pool, prepared); n != 1 {
			t.Errorf("%d statements without arrays, want 1", n)
		}
	})
}
