package ops_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func question() ops.Action { return ops.Action{DryRun: true, Set: new(ops.Set)} }

// confirm passes the set as text, as a form does.
func (b *storeBundle) confirm(asked ops.Action) ops.Action {
	b.Helper()
	set, err := ops.ParseSet(asked.Set.String())
	b.must(err)
	return ops.Action{Set: set}
}

var toCRM = store.Filter{Receiver: "crm"}

func TestRetryTakesTheAnnouncedSet(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		none, asked := question(), question()
		b.retries(0, toCRM, none)
		b.fire(2)
		older := b.end("crm", refused)
		b.fire(3)
		announced := b.end("crm", failed)
		b.retries(3, toCRM, asked)
		b.retries(2, store.Filter{IDs: older}, ops.Action{Waiting: true})
		b.fire(4)
		b.end("crm", failed)

		b.retries(0, toCRM, b.confirm(none))
		b.retries(3, store.Filter{Receiver: "crm", Since: time.Now().Add(time.Hour)}, b.confirm(asked))
		equal(b, "sent", b.end("crm", failed), announced)
		b.retries(0, toCRM, b.confirm(asked)) // the form is sent twice
		_, _, err := ops.Cancel(b.Context(), b, toCRM, b.confirm(asked))
		wantError(b, err, "the set is from another action")
		text := asked.Set.String()
		for n := range len(text) {
			_, err := ops.ParseSet(text[:n])
			wantError(b, err, "the set is damaged")
		}
	})
}

func TestCancelTakesTheAnnouncedSet(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		asked := question()
		b.fire(3)
		b.cancels(3, toCRM, asked)
		b.fire(2)
		b.cancels(1, store.Filter{IDs: []int64{1}}, byAnn)
		b.cancels(2, toCRM, b.confirm(asked))
		equal(b, "sent", b.end("crm", succeeded), []int64{4, 5})
	})
}

func TestReplayTakesTheAnnouncedSet(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		targets := []waybill.Target{{Name: "x"}}
		b.declare("fan", 0, &targets)
		b.fire(2)
		b.end("fan", succeeded)
		targets = append(targets, waybill.Target{Name: "y"})
		asked, request := question(), ops.ReplayRequest{Events: store.EventFilter{Name: "order.placed"}, Reopen: true}
		b.replays(2, 2, request, asked)
		equal(b, "pending after the question", len(b.pending("fan")), 0)

		b.fire(1)
		b.end("crm", succeeded)
		targets = append(targets, waybill.Target{Name: "z"})
		b.replays(2, 2, request, b.confirm(asked))
		b.end("fan", succeeded)
		b.replays(0, 0, request, b.confirm(asked))
	})
}

// A failed delivery that is retried and fails again is pending, and so would match a second time.
func TestRetryOfTwoStatusesTakesEachOnce(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.fire(60)
		b.end("crm", failed)
		b.fire(5)
		b.end("crm", refused)
		runs := 0
		st := &hookedStore{Store: b, committed: func() { runs += len(b.end("crm", refused)) }}
		n, _, err := ops.Retry(b.Context(), st, toCRM, ops.Action{Waiting: true})
		equal(b, "retried, and runs", []any{n, runs, err}, []any{65, 65, nil})
	})
}

func TestDryRunOmitsKeysInUse(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.declare("fan", 0, &[]waybill.Target{{Name: "x", UniqueKeys: []string{"k"}}, {Name: "y"}})
		events := b.fire(1)
		b.end("fan", failed)
		b.fire(1)
		b.replays(0, 1, ops.ReplayRequest{Events: store.EventFilter{IDs: events}, Reopen: true}, question())
		b.retries(1, store.Filter{Receiver: "fan"}, question())
		b.retries(1, store.Filter{Receiver: "fan", Limit: 1}, byAnn)
	})
}

func TestListedCauseIsTheRetriedOne(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		fail := func(n int, text string) []int64 {
			b.fire(n)
			return b.end("crm", store.Ack{Status: waybill.Failed, Error: text})
		}
		fail(2, "timeout")
		since, err := b.Now(b.Context())
		b.must(err)
		listed := fail(4, "timeout")
		for i := range 2 {
			fail(1, fmt.Sprintf("timeout after %ds", i))
		}
		b.cancels(1, store.Filter{IDs: listed[3:], Status: waybill.Failed}, byAnn)
		causes, err := ops.Errors(b.Context(), b, since)
		b.must(err)
		equal(b, "failed", []int64{causes[0].Failed, causes[1].Failed}, []int64{3, 2})
		fail(5, "timeout")
		ids, err := ops.FailedBetween(b.Context(), b, "crm", causes[0].Error, causes[0].First, causes[0].Last)
		equal(b, "deliveries", []any{ids, err}, []any{listed[:3], nil})
	})
}
