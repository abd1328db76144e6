//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

type ParcelFailed struct{ waybill.Failure }

func declareParcels(reg *waybill.Registry, ship, refund func(context.Context, OrderPlaced) error) {
	waybill.Declare[ParcelFailed](reg, "parcel.failed")
	waybill.On(reg, "parcel.ship", ship, waybill.Options{OnFailure: "parcel.failed"})
	waybill.On(reg, "parcel.refund", func(ctx context.Context, failed ParcelFailed) error {
		order, err := waybill.Decode[OrderPlaced](reg, failed.Event())
		if err != nil {
			return err
		}
		return refund(ctx, order)
	})
}

func TestActOnFailure(t *testing.T) {
	t.Parallel()
	checkExample(t, "failure_system_test.go", "failures.md", "## When a delivery fails for good")
	var shipped, refunded []int64
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	declareParcels(reg, func(_ context.Context, order OrderPlaced) error {
		if order.ID == 1 {
			return waybill.Permanent(errors.New("no such street"))
		}
		shipped = append(shipped, order.ID)
		return nil
	}, func(_ context.Context, order OrderPlaced) error {
		if refunded = append(refunded, order.ID); len(refunded) == 1 {
			return errors.New("the bank is down")
		}
		return nil
	})
	st := waybilltest.SQLite(t, reg)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(wantShipped, wantRefunded []int64) {
		t.Helper()
		if waybilltest.Deliver(t, st); !slices.Equal(shipped, wantShipped) || !slices.Equal(refunded, wantRefunded) {
			t.Fatalf("shipped %v and refunded %v, want %v and %v", shipped, refunded, wantShipped, wantRefunded)
		}
	}
	must(st.FireNow(t.Context(), OrderPlaced{ID: 1}))
	expect(nil, []int64{1})
	must(st.FireNow(t.Context(), OrderPlaced{ID: 2}))
	expect([]int64{2}, []int64{1}) // only the refund waits

	must(st.FireNow(t.Context(), OrderPlaced{ID: 3}))
	_, _, err := ops.Cancel(t.Context(), st, store.Filter{Receiver: "parcel.ship", Status: waybill.Pending}, ops.Action{})
	must(nil, err)
	waybilltest.Advance(t, st, time.Minute)
	expect([]int64{2}, []int64{1, 1})

	must(st.Replay(t.Context(), "parcel.ship", store.EventFilter{IDs: []int64{1}, Replay: store.ReplayOptions{Reopen: true}}))
	expect([]int64{2}, []int64{1, 1, 1})
}

func TestActOnFailureWithoutGo(t *testing.T) {
	t.Parallel()
	s := newShell(t, "sqlite:shop.db", "local:", `
service: shop
receivers:
  - {key: parcel.ship, event: order.placed, exec: ["false"], max_attempts: 1, on_failure: parcel.failed}
  - {key: ticket.open, event: parcel.failed, exec: [sh, -c, "cat >>tickets"]}
`)
	s.run(`bridge migrate
		bridge fire order.placed --payload '{"email": "ada@example.com"}'
		bridge relay --once
		bridge relay --once
		bridge relay --once
		bridge receivers | grep 'parcel.ship  *parcel.failed'
		bridge show event 2 >shown`)
	tickets := textOf(t, filepath.Join(s.dir, "tickets"))
	for _, want := range []string{"ada@example.com", `"receiver":"parcel.ship"`, "exited with code 1"} {
		if strings.Count(tickets, want) != 1 {
			t.Errorf("the tickets must have %q once:\n%s", want, tickets)
		}
	}
	if shown := textOf(t, filepath.Join(s.dir, "shown")); !strings.Contains(shown, "parcel.failed") || strings.Contains(shown, "ada@") {
		t.Errorf("want the failure event without its payload:\n%s", shown)
	}
}
