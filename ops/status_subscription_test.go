package ops_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// twoPrograms share a store. The API declares no subscriber, and the other program declares only billing.
// The tool declares nothing.
type twoPrograms struct {
	*testing.T
	api, billing, tool *testBundle
	noTargets          atomic.Bool // billing cannot plan events
	billed             atomic.Int64
}

func withTwoPrograms(t *testing.T, test func(p *twoPrograms)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &twoPrograms{T: t}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "billing", Event: "order.*", Options: waybill.Options{Subscribe: true},
			Run: func(context.Context, *waybill.Delivery) error { p.billed.Add(1); return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				if p.noTargets.Load() {
					return nil, errors.New("the list of tenants is gone")
				}
				return []waybill.Target{{Name: "acme"}}, nil
			},
		})
		shared := setupShared(t)
		p.api, p.billing, p.tool = shared.program(registry(t)), shared.program(reg), shared.program(registry(t))
		p.run(p.billing)() // subscribes
		test(p)
	})
}

// run starts the relay and the worker of a program.
func (p *twoPrograms) run(program *testBundle) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var running sync.WaitGroup
	running.Go(func() {
		options := bridge.Options{Logger: slog.New(slog.DiscardHandler), Poll: 10 * time.Second}
		if err := bridge.Run(ctx, program.Store, local.New(), options); err != nil {
			p.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	p.Cleanup(stop)
	time.Sleep(time.Second)
	return stop
}

// otherRelay writes the heartbeat of a relay that declares the receivers.
func (p *twoPrograms) otherRelay(receivers ...string) {
	relay := store.Process{
		ID: "api:1:aa", Kind: "relay", Digest: "api", Lanes: []string{waybill.DefaultLane}, Receivers: receivers,
		Queue: &store.QueueState{Receivers: receivers},
	}
	if err := p.api.Heartbeat(p.Context(), relay); err != nil {
		p.Fatal(err)
	}
}

func (p *twoPrograms) wantProblems(want ...string) {
	p.Helper()
	equal(p, "problems", problemsOf(p.T, p.tool), want)
}

const startBilling = "\nThe installed bridge can be the relay, if you give it --service shop." +
	"\nWhile billing is missing, its batches can't finish, and its events can't be deleted, even with Keep or Delete.\nIf you have deleted billing on purpose, " +
	`add Remove("billing") to its program (removed: in a receivers file), or run ` + "`bridge --namespace waybill remove billing`. " +
	"Otherwise, start a relay in the receiver's program, which then gets these events. To list the subscriptions: " +
	"$ bridge --namespace waybill subscriptions"

func TestWorkWaitsForASubscriberThatIsDown(t *testing.T) {
	withTwoPrograms(t, func(p *twoPrograms) {
		events := p.api.fire(3)
		p.wantProblems()
		time.Sleep(20 * time.Minute)
		p.otherRelay()
		p.wantProblems("no_relay: no relay is running for the receiver billing: 3 deliveries are waiting, the oldest since 00:00:01" +
			startBilling)

		report, err := ops.Status(p.Context(), p.tool, nil)
		if err != nil || len(report.Receivers) != 1 {
			p.Fatalf("the status has %+v, %v, want one receiver", report, err)
		}
		r := report.Receivers[0]
		equal(p, "receiver", []any{r.Key, r.Subscribed, r.Waiting, r.Unplanned, r.Scheduled, r.Ready, report.OldestOwed},
			[]any{"billing", true, int64(3), int64(3), int64(0), int64(0), 1200.0})
		page, _, err := ops.List(p.Context(), p.tool, store.Filter{Receiver: "billing"})
		if err != nil || len(page) != 3 {
			p.Fatalf("the list has %+v, %v, want three deliveries", page, err)
		}
		equal(p, "delivery", []any{page[0].Receiver, page[0].Unplanned, page[0].AvailableAt}, []any{"billing", true, r.Oldest})
		event, err := ops.Event(p.Context(), p.tool, events[0], false)
		if err != nil {
			p.Fatal(err)
		}
		equal(p, "text", event.Deliveries[0].Text, "Not delivered to billing yet: no relay is running for the receiver billing")
		reported, _ := ops.Reported(p.Context(), p.tool)
		equal(p, "receivers", reported, []ops.Declaration{{Receiver: "billing", Subscribe: true}})

		_, err = ops.Attempt(p.Context(), p.tool, page[0].ID, "", time.Second, byAnn)
		wantError(p, err, "has no attempts before its event is planned")
		retried, _, _ := ops.Retry(p.Context(), p.tool, store.Filter{Receiver: "billing", Status: waybill.Pending}, byAnn)
		cancelled, _, _ := ops.Cancel(p.Context(), p.tool, store.Filter{Receiver: "billing", Limit: 1}, byAnn)
		equal(p, "retried and cancelled", []int{retried, cancelled}, []int{0, 1})

		p.run(p.billing)
		time.Sleep(11 * time.Minute) // longer than a deployment
		p.otherRelay()
		p.wantProblems()
		equal(p, "runs", p.billed.Load(), int64(2))
		p.otherRelay("mail")
		p.wantProblems() // another service has a receiver of its own
	})
}

func TestASubscriberThatIsDownDuringABackoffIsNotUndeclared(t *testing.T) {
	withTwoPrograms(t, func(p *twoPrograms) {
		p.billing.fire(1)
		p.billing.end("billing", store.Ack{Status: waybill.Pending, Error: "refused", Wait: time.Hour})
		time.Sleep(5 * time.Minute)
		p.otherRelay()
		p.wantProblems("no_relay: no relay is running for the receiver billing: 1 delivery is waiting, the oldest since 00:00:01" +
			startBilling)
	})
}

func TestEventsThatCannotBePlanned(t *testing.T) {
	withTwoPrograms(t, func(p *twoPrograms) {
		p.noTargets.Store(true)
		p.api.fire(2)
		time.Sleep(time.Hour)
		p.run(p.billing)
		p.wantProblems() // the relay has only just started
		time.Sleep(2 * time.Minute)
		report, err := ops.Status(p.Context(), p.tool, nil)
		if err != nil || len(report.Problems) != 1 {
			p.Fatalf("the status has %+v, %v, want one problem", report, err)
		}
		wantError(p, errors.New(report.Problems[0].Text),
			"the relay of billing hasn't created the deliveries for 2 events", "the list of tenants is gone")

		p.noTargets.Store(false)
		retried, _, _ := ops.Retry(p.Context(), p.tool, store.Filter{Receiver: "billing", Status: waybill.Pending}, byAnn)
		time.Sleep(30 * time.Second)
		equal(p, "retried and run", []int64{int64(retried), p.billed.Load()}, []int64{2, 2})
		p.wantProblems()
	})
}

func TestEndAnAbandonedSubscription(t *testing.T) {
	withTwoPrograms(t, func(p *twoPrograms) {
		time.Sleep(23 * time.Hour)
		p.wantProblems()
		time.Sleep(time.Hour)
		p.api.fire(2)
		p.wantProblems("abandoned: the subscriber billing hasn't been running since 2000-01-01 00:00:00, " +
			"and 2 events are being kept for it\nStart its program again. If you no longer need it, preview the unsubscribe with this command, then repeat it without --dry-run: " +
			"$ bridge --namespace waybill unsubscribe --dry-run billing")

		_, err := ops.Unsubscribe(p.Context(), p.tool, "biling", byAnn)
		wantError(p, err, `"biling" has no subscription: use one of billing`)
		for _, action := range []ops.Action{{DryRun: true}, byAnn} {
			dropped, err := ops.Unsubscribe(p.Context(), p.tool, "billing", action)
			equal(p, "dropped", []any{dropped, err}, []any{int64(2), nil})
		}
		p.tool.wantRecorded(map[string]any{
			"action": "unsubscribe", "by": byAnn.By, "reason": byAnn.Reason, "events": 2.0,
			"filter": map[string]any{"receiver": "billing"},
		})
		p.api.fire(1)
		equal(p, "rows", p.tool.count(store.Filter{}), 0)
		_, err = ops.Dismiss(p.Context(), p.tool, "unmatched", "", byAnn) // it was the only receiver
		equal(p, "the error of the dismissal", err, nil)
		p.wantProblems()
	})
}

func TestUnplannedEventsAreWaitingInListsToo(t *testing.T) {
	withTwoPrograms(t, func(p *twoPrograms) {
		p.noTargets.Store(true) // a placeholder then gets an error, and a time for its next try
		for range 2 {
			if _, err := p.api.Store.FireAll(p.Context(), waybill.Event{Name: "order.paid", Payload: []byte("{}")}); err != nil {
				p.Fatal(err)
			}
			p.run(p.billing)()
		}
		for state, want := range map[string]int{"waiting": 2, "unplanned": 2, "owed": 2, "retrying": 0, "scheduled": 0} {
			if n, err := p.tool.Store.Matching(p.Context(), store.CountRequest{Filter: store.Filter{Receiver: "billing", State: state}}); n != want || err != nil {
				p.Errorf("%d deliveries are %s, want %d: %v", n, state, want, err)
			}
		}
	})
}
