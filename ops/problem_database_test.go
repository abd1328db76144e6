package ops_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (b *storeBundle) report() *ops.Report {
	b.Helper()
	report, err := ops.Status(b.Context(), b, nil)
	b.must(err)
	return report
}

// problems returns the text and the fix of each problem of a kind.
func (b *storeBundle) problems(kind string) string {
	b.Helper()
	var texts []string
	for _, problem := range b.report().Problems {
		if problem.Kind == kind {
			texts = append(texts, problem.Text+"\n$ "+problem.Fix)
		}
	}
	return strings.Join(texts, "\n")
}

func (b *storeBundle) every(name, spec string) {
	waybill.Every(b.reg, name, spec, func(time.Time) waybill.Event { return waybill.Event{Name: "tick", Payload: []byte("{}")} })
}

func (b *storeBundle) fireSchedules() {
	b.Helper()
	now, err := b.Now(b.Context())
	b.must(err)
	b.must(schedule.FireAt(b.Context(), b, slog.New(slog.DiscardHandler), now))
}

func TestStatusNamesDeliveriesThatAWrongClockHasDated(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.declare("reminder", 72*time.Hour, nil)
		b.fire(1)
		equal(b, "with a scheduled delivery", b.problems("clock"), "")
		b.db.SetClockOffset(24 * time.Hour)
		b.fire(2)
		b.db.SetClockOffset(0)
		contains(b.T, b.problems("clock"), "deliveries to crm are dated in the future", "clock was set back", "$ bridge --namespace shop retry --early --status pending --receiver crm --since")
		if text := b.problems("clock"); strings.Contains(text, "reminder") {
			b.Errorf("deliveries with a delay would run early: %s", text)
		}
		b.retries(2, store.Filter{Receiver: "crm", Since: time.Now().Add(time.Hour)}, ops.Action{Early: true})
		equal(b, "after the retry", b.problems("clock"), "")
	})
}

func TestFiguresOfAWrongClockHideNothing(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.fire(1)
		b.db.SetClockOffset(24 * time.Hour)
		b.must(b.Sample(b.Context()))
		b.must(b.AddTally(b.Context(), []store.Tally{{Receiver: "crm", Succeeded: 1}}))
		_, err := b.Pause(b.Context(), store.PauseRequest{Lane: "crm-lane", For: time.Minute, By: "ann", Reason: "a test"})
		b.must(err)
		b.db.SetClockOffset(0)

		contains(b.T, b.problems("paused"), "$ bridge --namespace shop resume crm-lane")
		quiet, err := ops.LastSuccesses(b.Context(), b, time.Hour)
		b.must(err)
		equal(b, "quiet receivers", len(quiet), 1)
		b.must(b.Sample(b.Context()))
		tallies, err := b.Tallies(b.Context(), time.Now().Add(-time.Hour))
		if b.must(err); tallies[0].Minute.After(time.Now()) {
			b.Error("samples have stopped")
		}
	})
}

func TestStatusNamesAScheduleThatAWrongClockHasStopped(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.every("ann's", "@every 1m")
		b.every("yearly", "@yearly")
		b.fireSchedules()
		equal(b, "before", b.problems("clock"), "")
		b.db.SetClockOffset(time.Hour)
		b.fireSchedules()
		b.db.SetClockOffset(0)
		b.fireSchedules()
		contains(b.T, b.problems("clock"), "the schedule ann's won't fire until", "schedule WHERE name = 'ann''s'")
		if text := b.problems("clock"); strings.Contains(text, "yearly") {
			b.Errorf("a schedule that misses no time is named: %s", text)
		}
	})
}

func TestStatusNamesAScheduleThatNoRelayFires(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		relay := func(id string, schedules map[string]string) {
			b.must(b.Heartbeat(b.Context(), store.Process{ID: id, Kind: "relay", Queue: &store.QueueState{Schedules: schedules}}))
		}
		_, err := schedule.TableOf(b.Store).Write(b.Context(),
			schedule.Row{Name: "tick", Current: schedule.Line{Spec: "@every 10s", Next: time.Now()}})
		b.must(err)
		equal(b, "at its time", b.problems("schedule_failing"), "")
		b.db.SetClockOffset(72 * time.Hour)
		contains(b.T, b.problems("schedule_failing"), "the schedule tick was due at", "no running relay declares it")

		relay("without", nil)
		contains(b.T, b.problems("schedule_failing"), "no running relay declares it", "bridge --namespace shop schedules remove tick")
		b.every("tick", "@every 10s")
		contains(b.T, b.problems("schedule_failing"), "the schedule tick was due at", "no running relay declares it")
		b.fireSchedules()
		equal(b, "after it has fired", b.problems("schedule_failing"), "")

		b.every("new", "@daily")
		equal(b, "during a deployment", b.problems("schedule_failing"), "")
		b.db.SetClockOffset(72*time.Hour + 11*time.Minute)
		relay("without", nil)
		contains(b.T, b.problems("schedule_failing"), "the schedule new cannot start; 1 other schedule is failing too", "no running relay declares it")
	})
}

func TestStatusAndLimitsNameAFlowThatNoRelayApplies(t *testing.T) {
	key := waybill.KeyOf(func(key string) string { return key })
	onEachStore(t, func(b *storeBundle) {
		for name, flow := range map[string]waybill.Flow{"ledger": {Key: key, Ordered: true}, "mail": {Limit: waybill.Limit{Rate: 1}}} {
			b.reg.Add(waybill.Receiver{
				Key: name, Event: "a", Options: waybill.Options{Flow: &flow}, Run: func(context.Context, *waybill.Delivery) error { return nil },
			})
		}
		warnings := func() (texts []string) {
			limits, err := ops.Limits(b.Context(), b, "")
			b.must(err)
			for _, limit := range limits {
				if limit.Warning != "" {
					texts = append(texts, limit.Warning)
				}
			}
			return texts
		}
		equal(b, "without relays", b.problems("flow_ignored"), "")

		receivers := []string{"crm", "ledger", "mail"}
		b.must(b.Heartbeat(b.Context(), store.Process{
			ID: "relay", Kind: "relay", Lanes: []string{"default"}, Receivers: receivers, Queue: &store.QueueState{Receivers: receivers},
		}))
		b.db.SetClockOffset(5 * time.Second)
		want := []string{
			"this program declares an order for ledger, but none of the running relays do, so the setting has no effect",
			"this program declares limits for mail, but none of the running relays do, so the setting has no effect",
		}
		contains(b.T, b.problems("flow_ignored"), want...)
		equal(b, "warnings", warnings(), want)

		_, err := b.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: receivers, Limit: 1, Lease: time.Minute})
		b.must(err)
		equal(b, "after a claim with the flows", b.problems("flow_ignored"), "")
		equal(b, "warnings after the claim", len(warnings()), 0)
	})
}
