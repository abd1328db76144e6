package missed_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAnEventThatNobodyReceivesIsReportedUntilItIsDismissed(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		start := func(service string, receivers ...waybill.Receiver) (stop func()) {
			reg := waybill.NewRegistry(service)
			for _, r := range receivers {
				r.Run, r.Lane = func(context.Context, *waybill.Delivery) error { return nil }, service
				reg.Add(r)
			}
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			st := db.Open(reg)
			running.Go(func() { _ = bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}) })
			time.Sleep(time.Second)
			return func() { cancel(); running.Wait() }
		}
		api := db.Open(waybill.NewRegistry("shop"))
		fire := func(ctx context.Context, st store.Store, names ...string) {
			for _, name := range names {
				must(st.FireAll(ctx, waybill.Event{Name: name, Payload: []byte("{}")}))
			}
		}
		want := func(want string) {
			t.Helper()
			time.Sleep(30 * time.Second)
			report, err := ops.Status(t.Context(), api, nil)
			must(0, err)
			var got []string
			for _, p := range report.Problems {
				if text, _, _ := strings.Cut(p.Text, " matched"); p.Kind == "unmatched" {
					got = append(got, text)
				}
			}
			if fmt.Sprint(got) != want {
				t.Fatalf("unmatched are %q, want %s", got, want)
			}
		}
		noTargets := func(context.Context, *waybill.Event) ([]waybill.Target, error) { return nil, nil }
		shop := []waybill.Receiver{{Key: "mail", Event: "order.cancelled"}, {Key: "push", Event: "user.*", Targets: noTargets}}
		stopShop := start("shop", shop...)
		stopAudit := start("audit", waybill.Receiver{Key: "log", Event: "page.viewed", Options: waybill.Options{Subscribe: true}})

		fire(t.Context(), api, "order.cancelled", "user.created", "page.viewed", "order.canceled", "order.canceled")
		fire(waybill.Suppress(t.Context(), "an import"), api, "order.imported")
		want("[2 events named order.canceled]")
		stopAudit()
		stopShop()
		time.Sleep(40 * 24 * time.Hour)
		stopShop = start("shop", shop...)
		time.Sleep(2 * time.Minute)
		want("[2 events named order.canceled]")

		must(ops.DismissUnmatched(t.Context(), api, "order.canceled", true, ops.Action{}))
		stopShop()
		time.Sleep(400 * 24 * time.Hour)
		defer start("shop", shop...)()
		time.Sleep(2 * time.Minute)
		for i := range 30 { // many expected names must not hide a new one
			name := fmt.Sprint("audit.", i)
			db.Exec(fmt.Sprintf(`INSERT INTO #missed (receiver, kind, event_id, event, recorded_at, confirmed)
				VALUES ('', 'expected', %d, '%s', %s, true)`, 1000+i, name, db.Time(time.Now())))
			fire(t.Context(), api, name)
		}
		fire(t.Context(), api, "order.canceled")
		fire(t.Context(), db.Open(waybill.NewRegistry("billing")), "order.cancelled")
		want("[1 event named order.cancelled]")
	}, stores.Options{Shared: true, Conns: 8})
}

// The advice for unmatched is a replay, which would also refund the orders that have been retried and shipped since.
func TestAFailureEventWithoutAReceiverIsOnlyReportedWithItsFailure(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "ship", Event: "order.placed", Options: waybill.Options{OnFailure: "parcel.failed", MaxAttempts: 1},
			Run: func(context.Context, *waybill.Delivery) error { return errors.New("no carrier") },
		})
		st := db.Open(reg)
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		ran := bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
		report, err := ops.Status(t.Context(), st, nil)
		if err := errors.Join(ran, err); err != nil {
			t.Fatal(err)
		}
		var kinds []string
		for _, p := range report.Problems {
			kinds = append(kinds, string(p.Kind))
		}
		if slices.Contains(kinds, "unmatched") || !slices.Contains(kinds, "failure_unreceived") {
			t.Errorf("the problems are %v", kinds)
		}
	}, stores.Options{Conns: 8})
}
