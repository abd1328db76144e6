package waybill_test

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
)

func TestRegistryRefusesWrongDeclarations(t *testing.T) {
	t.Parallel()
	reg := setup(t, "mail")
	waybill.On(reg, "mail", ignore, waybill.Options{Lane: "other"})
	wantError(t, reg.Err(), `receiver "mail": the key is used twice`)
	if reg.Receiver("mail").Lane != "default" || len(reg.Receivers("")) != 1 {
		t.Error("the second declaration replaced the first")
	}
	for want, declare := range map[string]func(*waybill.Registry){
		`receiver "a": waybill_test.orderPlaced is not a declared event: call waybill.Declare[orderPlaced] first`: func(reg *waybill.Registry) {
			waybill.On(reg, "a", ignore)
		},
		`lane "Mail": use at most 100 lower-case letters`: func(reg *waybill.Registry) { reg.AddLane("Mail", waybill.LaneOptions{}) },
		`lane "": use`: func(reg *waybill.Registry) { reg.AddLane("", waybill.LaneOptions{}) },
		`lane "mail": queue lease 1ns is too short`: func(reg *waybill.Registry) { reg.AddLane("mail", waybill.LaneOptions{QueueLease: 1}) },
		`lane "mail": the queue name "a " begins`:   func(reg *waybill.Registry) { reg.AddLane("mail", waybill.LaneOptions{Queue: "a "}) },
		`lane "mail": it is declared twice`: func(reg *waybill.Registry) {
			reg.AddLane("mail", waybill.LaneOptions{})
			reg.AddLane("mail", waybill.LaneOptions{InRelay: true})
		},
	} {
		reg := waybill.NewRegistry("shop")
		declare(reg)
		wantError(t, reg.Err(), want)
	}
}

func TestLanes(t *testing.T) {
	t.Parallel()
	reg := setup(t, "stock")
	waybill.On(reg, "z.receipt", ignore, waybill.Options{Lane: "mail"})
	waybill.On(reg, "a.receipt", ignore, waybill.Options{Lane: "mail"})
	reg.AddLane("mail", waybill.LaneOptions{QueueLease: time.Hour, Queue: "mails"})
	waybill.On(reg, "export", ignore, waybill.Options{Lane: "bulk"})
	reg.AddLane("empty", waybill.LaneOptions{InRelay: true}) // its last receiver has moved
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	standard := waybill.LaneOptions{QueueLease: 5 * time.Minute}
	want := map[string]waybill.LaneOptions{
		"default": standard, "bulk": standard, "mail": {QueueLease: time.Hour, Queue: "mails"}, "empty": {QueueLease: 5 * time.Minute, InRelay: true},
	}
	if diff := cmp.Diff(want, reg.Lanes()); diff != "" {
		t.Errorf("lanes (-want +got):\n%s", diff)
	}
	if lanes := waybill.NewRegistry("shop").Lanes(); !maps.Equal(lanes, map[string]waybill.LaneOptions{"default": standard}) {
		t.Errorf("lanes of an empty registry %v, want the default lane", lanes)
	}
	for lane, want := range map[string][]string{
		"": {"stock", "z.receipt", "a.receipt", "export"}, "mail": {"z.receipt", "a.receipt"}, "empty": nil, "none": nil,
	} {
		var keys []string
		for _, receiver := range reg.Receivers(lane) {
			keys = append(keys, receiver.Key)
		}
		if !slices.Equal(keys, want) {
			t.Errorf("receivers of lane %q: %v, want %v", lane, keys, want)
		}
	}
}

func TestRegistryIsSafeForManyGoroutines(t *testing.T) {
	t.Parallel()
	reg := setup(t)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			for j := range 20 {
				waybill.On(reg, fmt.Sprintf("r.%d.%d", i, j), ignore, waybill.Options{Lane: fmt.Sprintf("lane%d", i)})
				plan(t.Context(), t, reg, orderPlaced{})
				reg.Lanes()
			}
		})
	}
	all.Wait()
	if got := len(plan(t.Context(), t, reg, orderPlaced{}).Deliveries); reg.Err() != nil || got != 160 {
		t.Errorf("%d deliveries, %v; want 160", got, reg.Err())
	}
}
