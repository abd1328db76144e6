package registrar_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAReceiverGetsTheEventsOfItsOwnServiceAndOfSQL(t *testing.T) {
	inTown(t, func(w *town) {
		api, billing := w.open("shop"), w.start("billing", w.receiver("invoice"))
		w.start("shop", w.receiver("mail"))
		w.start("audit", w.receiver("log", waybill.Options{Subscribe: true, Lane: "audit"}))
		api.fire(1, 2)
		billing.fire(3)
		w.insert(4)
		w.wantRuns("audit/log:[1 2 3 4] billing/invoice:[3 4] shop/mail:[1 2 4]")
		w.wantProblems()
	})
}

func TestAProgramWithItsOwnReceiversWritesNoPlaceholders(t *testing.T) {
	inTown(t, func(w *town) {
		shop := w.start("shop", w.receiver("mail"), w.receiver("crm", byCustomer))
		shop.stop()
		shop.fire(1, 2, 3)
		w.wantCount("delivery", 6)
		w.wantCount("delivery WHERE receiver LIKE 'waybill.%'", 0)
	})
}

func TestAnOrderedEventWaitsForAnUnplannedOne(t *testing.T) {
	inTown(t, func(w *town) {
		api, keyless := w.open("shop"), w.open("shop", w.receiver("crm"))
		worker := w.start("shop", w.receiver("crm", byCustomer))
		worker.stop()
		var want []int
		for n, from := range []*program{worker, api, worker, keyless, worker, worker, api} {
			from.fire(n)
			want = append(want, n)
		}
		worker.run(w.db.Logger)
		if got := w.takeRuns()["shop/crm"]; !slices.Equal(got, want) {
			w.Fatalf("the order is %v", got)
		}
		w.wantCount("history WHERE target <> 'acme'", 0)
	})
}

func TestAReplayLeavesOutOtherServicesEvents(t *testing.T) {
	inTown(t, func(w *town) {
		w.open("shop").fire(1)
		w.open("billing").fire(2)
		shop := w.open("shop", w.receiver("mail"))
		if n, err := ops.Replay(w.Context(), shop.Store, "mail", store.EventFilter{}, ops.Action{}); n != 1 {
			w.Fatalf("replayed %d: %v", n, err)
		}
	})
}

func TestEachServiceHasItsOwnDedupeKeys(t *testing.T) {
	inTown(t, func(w *town) {
		shop, billing := w.open("shop"), w.open("billing")
		fire := func(st store.Store, keys ...string) (first int64, isDuplicate bool) {
			w.Helper()
			var events []any
			for _, key := range keys {
				events = append(events, waybill.Envelope{Event: waybill.Event{Name: "order.placed", Payload: []byte("{}")}, DedupeKey: key})
			}
			ids, err := st.FireAll(w.Context(), events...)
			duplicate, isDuplicate := errors.AsType[*waybill.DuplicateError](err)
			if (err != nil && (!isDuplicate || !slices.Contains(keys, duplicate.Key))) || !slices.IsSorted(ids) {
				w.Fatal(ids, err)
			}
			return ids[0], isDuplicate
		}
		wantNew := func(st store.Store, keys ...string) int64 {
			w.Helper()
			id, isDuplicate := fire(st, keys...)
			if isDuplicate {
				w.Fatalf("one of %q is a duplicate", keys)
			}
			return id
		}
		wantDuplicate := func(st store.Store, key string, of int64) {
			w.Helper()
			if id, isDuplicate := fire(st, key); !isDuplicate || id != of {
				w.Fatalf("%q gives event %d, want a duplicate of %d", key, id, of)
			}
		}
		long := strings.Repeat("x", 255)
		for _, key := range []string{"order-1", long} {
			first, second := wantNew(shop, key), wantNew(billing, key)
			wantDuplicate(shop, key, first)
			wantDuplicate(billing, key, second)
			w.db.Exec(`DELETE FROM #event WHERE id = $1`, first)
			wantDuplicate(billing, key, second)
			wantNew(shop, key)
		}
		wantNew(shop, "b", "d")
		wantNew(billing, "a", "b", "c", "d")
		w.wantCount("event", 10)

		old := wantNew(w.tool, "without a service") // as 0.14.0 or SQL stores it
		wantDuplicate(shop, "without a service", old)
		wantDuplicate(billing, "without a service", old)
	})
}

func TestARowFromSQLGetsTheRetentionOfItsReceiver(t *testing.T) {
	inTown(t, func(w *town) {
		atOnce := func(reg *waybill.Registry) { reg.SetRetention("order.placed", 0, waybill.WhenSettled) }
		other := func(reg *waybill.Registry) {
			reg.Add(waybill.Receiver{Key: "other", Event: "other", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		}
		fireEachWay := func(wantShortened int) {
			w.Helper()
			w.db.Exec(`DELETE FROM #delivery`)
			w.db.Exec(`DELETE FROM #event`)
			w.open("shop").fire(1)
			w.open("billing").fire(2)
			w.insert(3)
			billing := w.start("billing", other)
			time.Sleep(time.Second)
			billing.stop()
			w.wantCount("event", 3)
			w.wantCount("event WHERE keep_seconds = 1 AND COALESCE(service, '') <> 'billing'", wantShortened)
			w.wantCount("event WHERE keep_seconds = 1", wantShortened)
		}
		w.start("shop", w.receiver("mail"), atOnce).stop()
		fireEachWay(2)

		later := w.start("shop", w.receiver("mail"))
		time.Sleep(time.Minute)
		later.stop()
		w.db.Exec(`DELETE FROM #history`)
		fireEachWay(0)
	})
}

func TestEveryWorkerFiresTheFailureEventWhileOneDeclaresIt(t *testing.T) {
	inTown(t, func(w *town) {
		charge := func(onFailure string) declaration {
			return func(reg *waybill.Registry) {
				refuse := func(context.Context, placed) error { return waybill.Permanent(errors.New("refused")) }
				waybill.On(reg, "charge", refuse, waybill.Options{OnFailure: onFailure})
			}
		}
		old := w.start("shop", charge(""))
		failAndWant := func(events int) {
			w.Helper()
			old.fire(1, 2, 3, 4, 5, 6)
			time.Sleep(3 * time.Second)
			w.wantCount("event WHERE name = 'charge.failed'", events)
		}
		canary := w.start("shop", charge("charge.failed"))
		failAndWant(6)
		old.stop()
		old.run(w.db.Logger) // a restart of the old release removes nothing
		time.Sleep(time.Minute)
		canary.stop()
		failAndWant(12)
		time.Sleep(time.Minute)
		failAndWant(12)
	})
}
