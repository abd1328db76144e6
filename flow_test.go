package waybill_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
)

var byNotes = waybill.KeyOf(func(e orderPlaced) string { return e.Notes })

func withFlow(t *testing.T, flow waybill.Flow) *waybill.Registry {
	reg := setup(t)
	waybill.On(reg, "crm", ignore, waybill.Options{Flow: &flow, Delay: time.Minute, MaxAttempts: 3})
	return reg
}

func TestFlowIsChecked(t *testing.T) {
	t.Parallel()
	type (
		flow  = waybill.Flow
		limit = waybill.Limit
	)
	for _, c := range []struct {
		flow flow
		want string
	}{
		{flow{}, ""},
		{flow{Limit: limit{Concurrency: 10_000, Rate: 1e6, Burst: 10_000}}, ""},
		{flow{Limit: limit{Rate: 1, Per: 365 * 24 * time.Hour}}, ""},
		{flow{Key: byNotes, Ordered: true, SkipFailed: true, PerKey: limit{Concurrency: 1, Rate: 0.5}}, ""},
		{flow{Ordered: true}, "set Flow.Key"},
		{flow{PerKey: limit{Rate: 1}}, "set Flow.Key"},
		{flow{Key: byNotes, SkipFailed: true}, "make its flow ordered"},
		{flow{Key: byNotes, Latest: true}, "make its flow ordered"},
		{flow{Key: byNotes, Ordered: true, Latest: true}, ""},
		{flow{Key: byNotes, Ordered: true, PerKey: limit{Concurrency: 2}}, "remove its concurrency of 2"},
		{flow{Key: byNotes, PerKey: limit{Concurrency: -1}}, "limit per key: concurrency -1"},
		{flow{Limit: limit{Concurrency: 10_001}}, "limit: concurrency 10001"},
		{flow{Limit: limit{Rate: -1}}, "limit: a rate of -1"},
		{flow{Limit: limit{Rate: math.NaN()}}, "a rate of NaN"},
		{flow{Limit: limit{Rate: 2, Per: time.Microsecond}}, "a rate of"},
		{flow{Limit: limit{Rate: 1, Per: -time.Second}}, "is negative"},
		{flow{SharedRate: "crm", Key: byNotes, PerKey: limit{Rate: 1}}, ""},
		{flow{SharedRate: "crm", Limit: limit{Concurrency: 1}}, "no rate to share"},
		{flow{SharedRate: "crm\x00", Limit: limit{Rate: 1}}, "the name of the shared rate"},
		{flow{Limit: limit{Burst: 2}}, "without a rate"},
		{flow{Limit: limit{Per: time.Minute}}, "without a rate"},
	} {
		reg := withFlow(t, c.flow)
		if c.want == "" {
			wantError(t, reg.Err())
		} else if wantError(t, reg.Err(), `receiver "crm"`, c.want); reg.Receiver("crm") != nil {
			t.Errorf("%+v is declared", c.flow)
		}
	}
}

func TestKeyIsTheTarget(t *testing.T) {
	t.Parallel()
	reg := withFlow(t, waybill.Flow{Key: byNotes})
	for _, key := range []string{"acme", ""} {
		want := []waybill.PlannedDelivery{{Receiver: "crm", Target: key, MaxAttempts: 3, Delay: time.Minute}}
		if diff := cmp.Diff(want, plan(t.Context(), t, reg, orderPlaced{Notes: key}).Deliveries); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
	}
}

func TestEventWithoutAUsableKeyIsRefused(t *testing.T) {
	t.Parallel()
	reg := withFlow(t, waybill.Flow{Key: byNotes, Ordered: true})
	for want, event := range map[string]any{
		"has no key":         orderPlaced{},
		"not valid text":     orderPlaced{Notes: "a\x00"},
		"decode the payload": waybill.Event{Name: "order.placed", Payload: payload(`{"notes": 7}`)},
	} {
		_, err := reg.Plan(t.Context(), event)
		wantError(t, err, "order.placed", "receiver crm", want)
	}
	plan(waybill.Suppress(t.Context(), "import"), t, reg, orderPlaced{}) // it has no delivery

	broken := errors.New("broken")
	reg = withFlow(t, waybill.Flow{Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "", broken }})
	if _, err := reg.Plan(t.Context(), orderPlaced{}); !errors.Is(err, broken) {
		t.Errorf("got %v, want the error of Flow.Key", err)
	}
}

func TestTargetsAreKeys(t *testing.T) {
	t.Parallel()
	each := func(flow waybill.Flow) *waybill.Registry {
		reg := setup(t)
		waybill.OnEach(reg, "hooks", func(_ context.Context, e orderPlaced) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "a"}, {Name: e.Notes}}, nil
		}, func(context.Context, orderPlaced, string) error { return nil }, waybill.Options{Flow: &flow})
		return reg
	}
	wantError(t, each(waybill.Flow{Key: byNotes}).Err(), "remove Flow.Key")
	reg := each(waybill.Flow{Ordered: true})
	if got := plan(t.Context(), t, reg, orderPlaced{Notes: "b"}).Deliveries; len(got) != 2 {
		t.Errorf("got %+v, want a delivery for each target", got)
	}
	_, err := reg.Plan(t.Context(), orderPlaced{})
	wantError(t, err, "is empty")
}

func TestFlowIsCopied(t *testing.T) {
	t.Parallel()
	reg, flow := setup(t), &waybill.Flow{Key: byNotes, Limit: waybill.Limit{Rate: 5}}
	waybill.On(reg, "crm", ignore, waybill.Options{Flow: flow})
	*flow = waybill.Flow{}
	if got := reg.Receiver("crm").Flow.Limit; got != (waybill.Limit{Rate: 5, Per: time.Second}) {
		t.Errorf("the limit is %+v", got)
	}
	if got := plan(t.Context(), t, reg, orderPlaced{Notes: "acme"}).Deliveries[0].Target; got != "acme" {
		t.Errorf("the key is %q", got)
	}
}

// A program can declare a changed copy of a receiver. The copy follows its own Flow.
func TestCopyOfAReceiverWithAKey(t *testing.T) {
	t.Parallel()
	original := withFlow(t, waybill.Flow{Key: byNotes}).Receiver("crm")
	for want, flow := range map[string]*waybill.Flow{
		"acme": original.Flow, "other": {Key: waybill.KeyOf(func(orderPlaced) string { return "other" })}, "": nil,
	} {
		reg, receiver := setup(t), *original
		receiver.Flow = flow
		reg.Add(receiver)
		wantError(t, reg.Err())
		if got := plan(t.Context(), t, reg, orderPlaced{Notes: "acme"}).Deliveries[0].Target; got != want {
			t.Errorf("the key is %q, want %q", got, want)
		}
	}
}
