package postgres

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// A statement that has waited for a lock must look at the row again, because the other transaction has changed it.
func TestSecondLookAfterALock(t *testing.T) {
	t.Parallel()
	mail := store.Filter{Receiver: "mail"}
	queued := func(b *testBundle) waybill.Message { return b.claim(1, "mail")[0] }
	running := func(b *testBundle) waybill.Message { return b.take(queued(b))[0].Claim() }
	ended := func(status waybill.Status) func(*testBundle) waybill.Message {
		return func(b *testBundle) waybill.Message {
			ack := store.Ack{Message: running(b), Status: status, Wait: time.Hour}
			if _, err := b.store.Ack(b.Context(), []store.Ack{ack}); err != nil {
				b.Fatal(err)
			}
			return ack.Message
		}
	}
	type step func(*testBundle, waybill.Message) (changed bool, err error)
	cancel := func(filter store.Filter) step {
		return func(b *testBundle, _ waybill.Message) (bool, error) {
			n, _, err := b.store.Cancel(b.Context(), filter)
			return n > 0, err
		}
	}
	interrupt := func(b *testBundle, _ waybill.Message) (bool, error) {
		n, err := b.store.operations.InterruptRuns(b.Context(), mail)
		return n > 0, err
	}
	retry := func(b *testBundle, _ waybill.Message) (bool, error) {
		n, err := b.store.Retry(b.Context(), store.Filter{Status: waybill.Pending})
		return n > 0, err
	}
	extend := func(b *testBundle, claim waybill.Message) (bool, error) {
		return b.store.Extend(b.Context(), claim, time.Hour)
	}

	for name, c := range map[string]struct {
		prepare func(*testBundle) waybill.Message
		update  string
		step    step
		changes bool
	}{
		"cancel of a row that is taken":            {queued, "delivery SET taken_at = now()", cancel(store.Filter{Receiver: "mail", AlsoQueued: true}), false},
		"cancel of a failure that is retried":      {ended(waybill.Failed), "history SET retried_at = now()", cancel(store.Filter{Status: waybill.Failed}), false},
		"interruption of a row that is taken":      {queued, "delivery SET taken_at = now()", interrupt, true},
		"interruption of a run that ends":          {running, "delivery SET status = 'pending'", interrupt, false},
		"retry of a row that is claimed":           {ended(waybill.Pending), "delivery SET status = 'claimed'", retry, false},
		"retry of a row that becomes due":          {ended(waybill.Pending), "delivery SET available_at = now()", retry, false},
		"extension of a row that is claimed again": {running, "delivery SET claimed_at = now() + '1s'", extend, false},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, 3)
			b.fire(1)
			claim := c.prepare(b)
			other, err := b.pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer other.Rollback(t.Context())
			run(t, other, "UPDATE waybill."+c.update)
			time.AfterFunc(time.Second, func() { other.Commit(t.Context()) })
			began := time.Now()
			changed, err := c.step(b, claim)
			if waited := time.Since(began); err != nil || changed != c.changes || waited != time.Second {
				t.Errorf("after %s the step has changed the row: %t, want %t after 1s: %v", waited, changed, c.changes, err)
			}
			synctest.Wait()
		})
	}
}

// A claim with a flow reads rows without locks, and then changes them by their ids. A worker can have taken one by then.
func TestSecondLookAtChosenRows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		b.fire(1)
		id := b.take(b.claim(1, "mail")...)[0].ID
		version := func() int {
			return count(t, b.pool, "SELECT COALESCE(max(xmin::text::bigint), 0) FROM waybill.delivery WHERE id = $1", id)
		}
		before, times := version(), []time.Time{time.Now().Add(-time.Hour)}
		for text, args := range map[string]named.Args{
			claimChosenSQL:   {"relay": "relay", "lease": time.Minute},
			holdSQL:          {"keys": times},
			releaseQueuedSQL: {},
			replaceSQL:       {"answers": []string{"replaced"}},
			dueEarlierSQL:    {"due_at": times},
		} {
			args["ids"] = []int64{id}
			if err := b.store.operations.send(t.Context(), exec(text, args)); err != nil || version() != before {
				t.Fatalf("this statement has failed, or has changed a running row: %v%s", err, text)
			}
		}
	})
}
