//go:build system || soak

package upgrade_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/internal/feature/sample"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// The test continues in the minute after the last sample of testdata/format9/outcomes.go.
func TestOutcomesAndCallsOfFormat9(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(9).migrate()
		st := b.open()
		setClock(st, recordedAt.Add(2*time.Minute+time.Second))
		b.expectOutcomes(st)
		b.expectDeferrals(st)
		b.expectCancelCounts(st)
		b.expectRunningCall(st)
		b.expectHalvedCalls()
	})
}

func (b *testBundle) expectOutcomes(st store.Store) {
	history, err := st.History(b.Context(), store.HistoryFilter{Receivers: []string{"snoozed", "unavailable", "code"}})
	b.must(err)
	var expired []string
	deferred := map[string]store.Deferral{}
	for _, attempt := range history {
		if attempt.Expired {
			expired = append(expired, attempt.Receiver)
		}
		if attempt.DeferredAs != "" {
			deferred[attempt.Receiver] = attempt.DeferredAs
		}
	}
	b.equal("expired deliveries", expired, []string{"code"})
	b.equal("deferred runs", deferred, map[string]store.Deferral{"snoozed": store.Snoozed, "unavailable": store.Unavailable})
}

func (b *testBundle) expectDeferrals(st store.Store) {
	table := deferral.TableOf(st)
	down, err := table.ParkedReceivers(b.Context())
	b.must(err)
	b.equal("receivers with an outage", down, []string{"unavailable"})
	ages, err := table.Ages(b.Context(), "snoozed", false)
	b.must(err)
	b.equal("the end of the snooze", ages.All.Truncate(time.Minute), recordedAt.Add(time.Hour))
}

// expectCancelCounts takes a sample, which must only add the delivery that was cancelled after the last recorded one.
func (b *testBundle) expectCancelCounts(st store.Store) {
	sample.New(st, quiet).Once(b.Context())
	hour, err := st.TallyHour(b.Context(), recordedAt)
	b.must(err)
	var got []int64
	for _, tally := range hour {
		if tally.Receiver == "code" {
			got = append(got, tally.ExpiredDeliveries, tally.Cancelled, tally.Withdrawn)
		}
	}
	b.equal("expired, cancelled and withdrawn", got, []int64{1, 2, 3 + 1})
}

func (b *testBundle) expectRunningCall(st store.Store) {
	newestFirst, err := st.Deliveries(b.Context(), store.Filter{Receiver: "index"})
	b.must(err)
	var ids []int64
	for _, d := range newestFirst {
		ids = append(ids, d.ID)
	}
	leaders, err := calls.Leaders(b.Context(), st, ids)
	b.must(err)
	b.equal("the leader of each follower", leaders, map[int64]int64{ids[2]: ids[3]})
}

func (b *testBundle) expectHalvedCalls() {
	type document struct{ ID int }
	b.options.Registry = waybill.NewRegistry("shop")
	waybill.Declare[document](b.options.Registry, "document")
	waybill.OnMany(b.options.Registry, "index", func(_ context.Context, documents []document) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.ran = append(b.ran, fmt.Sprint(len(documents)))
		return nil
	})
	st := b.open()
	afterTheRecording(st)
	b.runUntil(st, func() bool { return b.rows("SELECT count(*) FROM new.delivery WHERE receiver = 'index'")[0] == "0" })
	// The running call was in doubt, and has now been lost too, so its events run alone. The others keep their limit.
	b.equal("events in each call", b.ran, []string{"1", "1", "2"})
}

// Step 9 adds columns to the tallies and the history, and doesn't fill them in the existing rows.
func TestRowsFromBeforeFormat9AreReadAndCountedOn(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(8).migrate()
		st := b.open()
		history, err := st.History(b.Context(), store.HistoryFilter{})
		b.must(err)
		b.equal("attempts", []string{fmt.Sprint(len(history))}, b.rows("SELECT count(*) FROM new.history"))
		for _, attempt := range history {
			b.equal("the expiry and the deferral of "+attempt.Receiver, []any{attempt.Expired, attempt.DeferredAs}, []any{false, store.Deferral("")})
		}

		at := history[0].EndedAt.Truncate(time.Hour)
		b.exec("UPDATE new.tally SET minute = " + map[string]string{
			"postgres": "'" + at.Format(time.RFC3339) + "'", "sqlite": fmt.Sprint(at.UnixMicro()), "mysql": fmt.Sprint(at.UnixMicro()),
		}[b.kind])
		setClock(st, at)
		b.must(st.AddTally(b.Context(), []store.Tally{{Receiver: "succeeded", Minute: at, ExpiredDeliveries: 1, Cancelled: 2}}))
		hour, err := st.TallyHour(b.Context(), at)
		b.must(err)
		var got []int64
		for _, tally := range hour {
			got = append(got, tally.Succeeded, tally.ExpiredDeliveries, tally.Cancelled)
		}
		b.equal("succeeded, expired and cancelled", got, []int64{1, 1, 2})
		b.equal("tallies", b.rows("SELECT count(*) FROM new.tally"), []string{"1"})

		report, err := ops.Status(b.Context(), st, nil)
		b.must(err)
		_, err = new(console.Histories).Read(b.Context(), report, "", time.Hour)
		b.must(err)
	})
}
