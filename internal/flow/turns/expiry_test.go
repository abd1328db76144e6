package turns_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestExpiredDeliveriesLeaveTheRateToOthers(t *testing.T) {
	rate := waybill.Limit{Rate: 1, Per: time.Hour, Burst: 1}
	for name, f := range map[string]waybill.Flow{"receiver": {Limit: rate}, "key": {Key: byLetters, PerKey: rate}} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, declare(waybill.Options{Flow: &f, ExpiresAfter: 10 * time.Minute}), func(b *testBundle) {
				b.fire("a1 a2 a3")
				b.db.Advance(10 * time.Minute)
				b.fire("a4 a5")
				b.claims("a1 a2 a3 a4")
				b.claims("")
			})
		})
	}
}

func TestNewestDeliveryDoesNotInheritAnExpiry(t *testing.T) {
	latest := &waybill.Flow{Key: byLetters, Ordered: true, Latest: true}
	onEachStore(t, declare(waybill.Options{Flow: latest, Delay: time.Hour, ExpiresAfter: 10 * time.Minute}), func(b *testBundle) {
		b.claims("")
		b.fire("a1")
		b.db.Advance(90 * time.Minute)
		b.fire("a2")
		b.claims("a2")
		b.take("a2")
		if d := b.runs["a2"]; d.DueAt.Before(d.Event.RecordedAt) {
			b.Errorf("it was due at %s, before it was fired at %s", d.DueAt, d.Event.RecordedAt)
		}
	})
}

// drop claims once, as a relay does while it drops expired rows. It returns the live rows, and how many it has cancelled.
func (b *testBundle) drop(limit int, margin time.Duration) (live string, dropped int, err error) {
	b.Helper()
	var rows []store.Claimed
	err = b.store.Transaction(b.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
		rows, err = in.Claim(ctx, store.ClaimRequest{
			Relay: "relay", Receivers: []string{receiver}, Limit: limit, Lease: time.Hour,
			MinTimeLeft: map[string]time.Duration{receiver: margin},
		})
		var acks []store.Ack
		for _, row := range rows {
			if row.TooLate {
				acks = append(acks, store.Ack{Message: row.Message, Status: waybill.Cancelled, Deferred: true})
			}
		}
		if dropped = len(acks); err == nil && dropped > 0 {
			_, err = in.Ack(ctx, acks)
		}
		return err
	})
	var names []string
	for _, row := range rows {
		if err == nil && !row.TooLate {
			name := b.nameOf(row.DeliveryID)
			names, b.queued[name] = append(names, name), row.Message
		}
	}
	slices.Sort(names)
	return strings.Join(names, " "), dropped, err
}

func (b *testBundle) drops(limit, wantDropped int, wantLive string) {
	b.Helper()
	if live, dropped, err := b.drop(limit, 0); err != nil || dropped != wantDropped || live != wantLive {
		b.Fatalf("dropped %d and claimed %q (%v), want %d and %q", dropped, live, err, wantDropped, wantLive)
	}
}

func expiring(f waybill.Flow) *waybill.Registry {
	return declare(waybill.Options{Flow: &f, ExpiresAfter: 10 * time.Minute})
}

func TestOneClaimPassesOverExpiredDeliveries(t *testing.T) {
	rate, one := waybill.Limit{Rate: 1, Per: time.Hour, Burst: 1}, waybill.Limit{Concurrency: 1}
	for name, f := range map[string]waybill.Flow{
		"order":              {Key: byLetters, Ordered: true},
		"rate":               {Limit: rate},
		"concurrency":        {Limit: one},
		"rate of key":        {Key: byLetters, PerKey: rate},
		"concurrency of key": {Key: byLetters, PerKey: one},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, expiring(f), func(b *testBundle) {
				b.claims("")
				b.fire(series("a", 1, 60))
				b.db.Advance(10 * time.Minute)
				b.fire("a61 a62")
				b.drops(1, 60, "a61")
				b.claims("")
			})
		})
	}
}

func TestOneClaimPassesOverExpiredKeys(t *testing.T) {
	f := waybill.Flow{Key: byLetters, Ordered: true, Latest: true, Limit: waybill.Limit{Concurrency: 1}}
	onEachStore(t, expiring(f), func(b *testBundle) {
		b.claims("")
		for n := range 40 {
			b.fire(fmt.Sprintf("%da1", n))
		}
		b.db.Advance(10 * time.Minute)
		b.fire("b1")
		b.drops(1, 40, "b1")
	})
}

func TestKeyDropsNothingWhileItRuns(t *testing.T) { // the rows behind a run can be part of its call
	onEachStore(t, expiring(waybill.Flow{Key: byLetters, Ordered: true}), func(b *testBundle) {
		b.fire("a1 a2 a3")
		b.claims("a1")
		b.take("a1")
		b.db.Advance(10 * time.Minute)
		b.fire("a4")
		b.drops(9, 0, "")
		b.end("a1", store.Ack{Status: waybill.Pending})
		b.drops(9, 1, "")
		b.drops(9, 2, "a4")
	})
}

func TestDroppingKeepsTheOrderOfHeldAndOrdinaryRows(t *testing.T) {
	onEachStore(t, expiring(waybill.Flow{Key: byLetters, Ordered: true}), func(b *testBundle) {
		b.claims("")
		b.fire(series("a", 1, 510))
		b.db.Advance(10 * time.Minute)
		b.fire("a511 a512")
		b.db.Exec(`UPDATE #delivery SET available_at = due_at WHERE id = ` + fmt.Sprint(b.lastID())) // as after a replay
		b.drops(9, 501, "")
		b.drops(9, 9, "a511")
		b.succeed("a511")
		b.claims("a512")
	})
}

func (b *testBundle) lastID() (id int64) {
	must(0, b.db.SQL().QueryRowContext(b.Context(), `SELECT max(id) FROM `+b.db.Prefix+`delivery`).Scan(&id))(b.T)
	return id
}

func TestLockedRowIsNotPassedBeforeItHasExpired(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, expiring(waybill.Flow{Key: byLetters, Ordered: true}))
		b.claims("")
		b.fire("a1")
		tx := must(db.SQL().BeginTx(t.Context(), nil))(t)
		defer tx.Rollback()
		must(tx.Exec(fmt.Sprintf(`UPDATE %sdelivery SET attempts = 0 WHERE id = %d`, db.Prefix, b.lastID())))(t)
		db.Advance(9 * time.Minute)
		b.fire("a2")
		if live, _, err := b.drop(9, 2*time.Minute); err == nil {
			t.Errorf("claimed %q, although a1 can still run", live)
		}
		db.Advance(time.Minute)
		b.drops(9, 0, "a2")
	}, shop)
}

func TestExpiriesInOneAckOnlySettleTheirOwnClaims(t *testing.T) {
	onEachStore(t, expiring(waybill.Flow{Key: byLetters, Ordered: true}), func(b *testBundle) {
		b.fire("a1 a2 b1 c1")
		b.claims("a1 b1 c1")
		var acks []store.Ack
		for _, name := range []string{"a1", "b1", "c1"} {
			acks = append(acks, store.Ack{Message: b.queued[name], Status: waybill.Cancelled, Deferred: true, Error: "late " + name})
		}
		acks[1].ClaimedAt = acks[1].ClaimedAt.Add(time.Microsecond)
		for range 2 { // the answer can get lost
			if got := fmt.Sprint(must(b.store.Ack(b.Context(), acks))(b.T)); got != "[recorded lost recorded]" {
				b.Errorf("the acks are %s", got)
			}
		}
		if n := b.db.Count(`history WHERE has_expired AND attempts = 0 AND starts = 0 AND error IN ('late a1', 'late c1')`); n != 2 {
			b.Errorf("the history has %d expiries, want 2", n)
		}
		b.claims("a2")
		b.succeed("b1")
	})
}
