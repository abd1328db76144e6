package waybill_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
)

func TestReceiverOfSeveralEvents(t *testing.T) {
	t.Parallel()
	reg, names := waybill.NewRegistry("shop"), []string{"user.deleted", "order.*", "order.placed"}
	reg.Add(waybill.Receiver{Key: "list", Events: names, Run: ignoreAny})
	reg.Add(waybill.Receiver{Key: "both", Event: names[0], Events: names[1:], Run: ignoreAny})
	wantError(t, reg.Err())
	clear(names)
	for name, want := range map[string]int{"user.deleted": 2, "order.placed": 2, "order.paid": 2, "user.added": 0} {
		planned := plan(t.Context(), t, reg, waybill.Event{Name: name, Payload: payload("1")})
		if err := reg.Receiver("list").Accepts(planned.Event); len(planned.Deliveries) != want || (err == nil) != (want > 0) {
			t.Errorf("%s has %d deliveries, want %d; Accepts returns %v", name, len(planned.Deliveries), want, err)
		}
	}
	reg.Add(waybill.Receiver{Key: "wrong", Events: []string{"a", ""}, Run: ignoreAny})
	wantError(t, reg.Err(), `receiver "wrong": the event name is empty`)
}

type accountEvent interface{ account() string }

type (
	accountOpened struct{ Account string }
	accountClosed struct{ Account string } // only its pointer is an accountEvent
)

func (e accountOpened) account() string  { return e.Account }
func (e *accountClosed) account() string { return e.Account }

func setupAccounts(t *testing.T) *waybill.Registry {
	reg := setup(t)
	waybill.Declare[accountOpened](reg, "account.opened")
	waybill.Declare[accountClosed](reg, "account.closed", waybill.EventOptions{
		Version: 2,
		Upgrade: func(old json.RawMessage, _ int) (json.RawMessage, error) {
			return fmt.Appendf(nil, `{"Account": %s}`, old), nil
		},
	})
	return reg
}

func TestReceiverOfAnInterface(t *testing.T) {
	t.Parallel()
	reg := setupAccounts(t)
	var got []any
	record := func(event accountEvent) error {
		got = append(got, event)
		return nil
	}
	keyed := waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(accountEvent.account), Ordered: true}}
	waybill.On(reg, "on", func(_ context.Context, e accountEvent) error { return record(e) }, keyed)
	waybill.OnTx(reg, "tx", func(_ context.Context, _ int, e accountEvent) error { return record(e) }, keyed)
	waybill.OnEach(reg, "each", func(_ context.Context, e accountEvent) ([]waybill.Target, error) {
		return []waybill.Target{{Name: e.account()}}, nil
	}, func(_ context.Context, e accountEvent, _ string) error { return record(e) })
	wantError(t, reg.Err())

	for _, c := range []struct{ fired, want any }{
		{&accountOpened{"a"}, accountOpened{"a"}},
		{accountClosed{"a"}, &accountClosed{"a"}},
		{waybill.Event{Name: "account.closed", Version: 1, Payload: payload(`"a"`)}, &accountClosed{"a"}},
	} {
		got = nil
		planned := plan(t.Context(), t, reg, c.fired)
		for _, row := range planned.Deliveries {
			receiver, d := reg.Receiver(row.Receiver), &waybill.Delivery{Event: planned.Event, Target: row.Target}
			if row.Target != "a" {
				t.Errorf("%s has the target %q", row.Receiver, row.Target)
			}
			if wantError(t, receiver.Accepts(d.Event)); receiver.Run != nil {
				wantError(t, receiver.Run(t.Context(), d))
			} else {
				wantError(t, receiver.RunTx(t.Context(), 0, d))
			}
		}
		if diff := cmp.Diff([]any{c.want, c.want, c.want}, got); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
	}
	if got := plan(t.Context(), t, reg, orderPlaced{}).Deliveries; len(got) > 0 {
		t.Errorf("another event has the deliveries %+v", got)
	}
	wantError(t, reg.Receiver("on").Accepts(&waybill.Event{Name: "account.closed", Version: 2}))
	wantError(t, reg.Receiver("on").Accepts(&waybill.Event{Name: "account.opened", Version: 2}), "declares version 1")
}

func TestInterfaceNeedsItsEventsFirst(t *testing.T) {
	t.Parallel()
	run := func(context.Context, accountEvent) error { return nil }
	reg := setup(t)
	waybill.On(reg, "ledger", run)
	wantError(t, reg.Err(), `receiver "ledger"`, "declare the types that implement it first")

	reg = setup(t)
	waybill.On(reg, "all", func(context.Context, any) error { return nil })
	wantError(t, reg.Err(), `receiver "all"`, "give it a method")

	reg = setup(t)
	waybill.Declare[accountOpened](reg, "account.opened")
	waybill.On(reg, "ledger", run)
	waybill.Declare[orderShipped](reg, "order.shipped")
	wantError(t, reg.Err())
	waybill.Declare[accountClosed](reg, "account.closed")
	wantError(t, reg.Err(), "accountClosed", `declare it before receiver "ledger"`)
}

func TestDecodeAsAnInterface(t *testing.T) {
	t.Parallel()
	reg := setupAccounts(t)
	for name, want := range map[string]string{"order.placed": "does not implement", "unknown": "does not implement", "account.opened": "cannot unmarshal"} {
		event, err := waybill.Decode[accountEvent](reg, &waybill.Event{Name: name, Version: 1, Payload: payload("7")})
		if wantError(t, err, name, want); event != nil || !waybill.IsPermanent(err) {
			t.Errorf("%s: got %v, %v; want a permanent error", name, event, errors.Unwrap(err))
		}
	}
	if got, err := waybill.Decode[any](reg, &waybill.Event{Name: "account.opened", Payload: payload("7")}); got != 7.0 || err != nil {
		t.Errorf("as any: got %v, %v", got, err)
	}
}
