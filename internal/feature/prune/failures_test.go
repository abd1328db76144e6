package prune_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// openFailing has a receiver that fails every event whose name begins with "bad.", and one that handles its failure events.
func (s shared) openFailing(keep time.Duration, onFailure string) store.Store {
	reg := waybill.NewRegistry("shop")
	reg.SetRetention("bad.private", 7*day, waybill.WhenSettled)
	run := func(_ context.Context, d *waybill.Delivery) error {
		if d.Event.Name == "bad.disabled" {
			return waybill.Permanent(errors.New(stored.EndpointError + stored.NotSent))
		}
		if strings.Contains(string(d.Event.Payload), stored.EndpointError) {
			return waybill.Permanent(errors.New("could not report " + string(d.Event.Payload)))
		}
		if strings.HasPrefix(d.Event.Name, "bad.") {
			return waybill.Permanent(errors.New("refused"))
		}
		return nil
	}
	reg.Add(waybill.Receiver{Key: "crm", Events: []string{"bad.*", "good"}, Run: run, Options: waybill.Options{OnFailure: onFailure}})
	reg.Add(waybill.Receiver{Key: "refund", Event: "crm.failed", Run: run})
	s.Keep = keep
	return s.Open(reg)
}

// deliver fires events, and runs them.
func (s shared) deliver(st store.Store, names ...string) {
	defer s.start(st)()
	for _, name := range names {
		if _, err := st.FireAll(s.Context(), waybill.Event{Name: name, Payload: []byte("{}")}); err != nil {
			s.Fatal(err)
		}
	}
	time.Sleep(30 * time.Second)
}

// wantFailed takes a part of the problem's text and details, or "" if there must be none.
func (s shared) wantFailed(want string) {
	s.Helper()
	report, err := ops.Status(s.Context(), s.open("", 0), nil)
	if err != nil {
		s.Fatal(err)
	}
	got := ""
	for _, p := range report.Problems {
		if p.Kind == "failed" {
			got += p.Text
		}
	}
	if !strings.Contains(got, want) || (want == "") != (got == "") {
		s.Errorf("the status says %q, want %q", got, want)
	}
}

func TestAFailureStaysUntilItIsDismissed(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(0, "")
		s.deliver(st, "good", "bad.order", "bad.private")
		s.wantFailed("failed for good")
		time.Sleep(40 * day)
		s.runAPrune(st)
		s.once(s.open("other", 0))
		s.wantError("<nil>", s.prune(s.open("", 0), 0))
		s.want("after 40 days", "bad.order")
		s.wantFailed("1 delivery to crm failed for good")
		stop := s.start(st)
		s.wantError("<nil>", bridge.Check(s.Context(), st, local.New()))
		stop()

		_, _, err := ops.Cancel(s.Context(), st, store.Filter{Receiver: "crm", Status: waybill.Failed}, ops.Action{})
		s.wantError("<nil>", err)
		s.wantFailed("")
		time.Sleep(31 * day)
		s.runAPrune(st)
		s.want("a month after its dismissal", "")
	})
}

func TestAWebhookForADisabledEndpointIsNeitherReportedNorKept(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(0, "")
		s.deliver(st, "bad.disabled", "bad.disabled")
		s.wantFailed("")
		s.deliver(st, "bad.order")
		s.deliver(st, "bad.disabled")
		s.wantFailed("1 delivery to crm failed for good")
		time.Sleep(20 * day)
		s.runAPrune(st)
		s.want("after 20 days", "bad.disabled bad.disabled bad.order bad.disabled")
		time.Sleep(20 * day)
		s.runAPrune(st)
		s.want("after 40 days", "bad.order")
	})
}

func TestAFailureThatQuotesADisabledEndpointIsReportedAndKept(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(0, "crm.failed")
		s.deliver(st, "bad.disabled")
		s.wantFailed("1 delivery to refund failed for good")
		time.Sleep(40 * day)
		s.runAPrune(st)
		s.wantFailed("1 delivery to refund failed for good")
	})
}

func TestADisabledEndpointDoesNotHideTheFailuresOfARenamedReceiver(t *testing.T) {
	eachShared(t, func(s shared) {
		s.deliver(s.openFailing(0, ""), "bad.disabled", "bad.disabled")
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "hooks", Event: "bad.*", Run: func(_ context.Context, d *waybill.Delivery) error {
			if d.Event.Name == "bad.disabled" {
				return waybill.Permanent(errors.New(stored.EndpointError + stored.NotSent))
			}
			return waybill.Permanent(errors.New("refused"))
		}})
		reg.Rename("crm", "hooks")
		st := s.Open(reg)
		s.deliver(st, "bad.order")
		s.deliver(st, "bad.disabled")
		report, err := ops.Status(s.Context(), st, nil)
		s.wantError("<nil>", err)
		if !slices.ContainsFunc(report.Problems, func(p ops.Problem) bool { return p.Kind == "failed" && p.Deliveries == 1 }) {
			s.Errorf("got the problems %+v, want one about the refused delivery", report.Problems)
		}
	})
}

func TestADeclaredRetentionAlsoDeletesFailures(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(30*day, "")
		s.deliver(st, "bad.order")
		s.wantFailed("failed for good")
		time.Sleep(31 * day)
		s.runAPrune(st)
		s.want("after its time", "")
	})
}

// The failure event is often pruned before the failure, which must not change the result.
func TestAFailureIsOnlyDealtWithOnceItsEventIsDelivered(t *testing.T) {
	returns := func(err error) waybill.Receiver {
		return waybill.Receiver{Run: func(context.Context, *waybill.Delivery) error { return err }}
	}
	noTargets := returns(nil)
	noTargets.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { return nil, nil }
	for name, c := range map[string]struct {
		receivers   []waybill.Receiver
		isDealtWith bool
	}{
		"succeeded":     {[]waybill.Receiver{returns(nil)}, true},
		"no receiver":   {nil, false},
		"no targets":    {[]waybill.Receiver{noTargets}, false},
		"pending":       {[]waybill.Receiver{returns(waybill.Snooze(300 * day))}, false},
		"failed":        {[]waybill.Receiver{returns(waybill.Permanent(errors.New("refused")))}, false},
		"cancelled":     {[]waybill.Receiver{returns(waybill.Cancel(nil))}, false},
		"one cancelled": {[]waybill.Receiver{returns(nil), returns(waybill.Cancel(nil))}, false},
	} {
		for _, deletion := range []waybill.Deletion{"", waybill.WhenSettled} {
			t.Run(name+" "+string(deletion), func(t *testing.T) {
				eachShared(t, func(s shared) {
					reg, crm := waybill.NewRegistry("shop"), returns(waybill.Permanent(errors.New("refused")))
					crm.Key, crm.Event, crm.OnFailure = "crm", "bad.order", "crm.failed"
					reg.Add(crm)
					var settings prune.Settings
					if deletion != "" {
						settings.BatchSize = 1 // so an event goes in several steps
						reg.SetRetention("crm.failed", 0, deletion)
					}
					for i, r := range c.receivers {
						r.Key, r.Event = fmt.Sprint("refund", i), "crm.failed"
						reg.Add(r)
					}
					st := s.Open(reg)
					s.deliver(st, "bad.order")
					for _, wait := range []time.Duration{0, 40 * day, 8 * day} {
						if c.isDealtWith {
							s.wantFailed("")
						} else {
							s.wantFailed("1 delivery to crm failed for good")
						}
						time.Sleep(wait)
						for range 2 {
							prune.New(st, quiet, settings).Once(s.Context())
						}
					}
					if isGone := s.Count("event WHERE name = 'bad.order'") == 0; isGone != c.isDealtWith {
						s.Errorf("the event is gone: %t", isGone)
					}
				})
			})
		}
	}
}

// Whoever retries the failure has to know that the refund has run, even when its event is long gone. The other receiver's
// failure event has the same name and cause, but has been delivered.
func TestAFailureKeepsItsWarningWhenItsEventIsPruned(t *testing.T) {
	eachShared(t, func(s shared) {
		reg := waybill.NewRegistry("shop")
		for _, key := range []string{"pay", "ship"} {
			reg.Add(waybill.Receiver{Key: key, Event: "order", Options: waybill.Options{OnFailure: "order.failed"},
				Run: func(context.Context, *waybill.Delivery) error { return waybill.Permanent(errors.New("refused")) }})
		}
		reg.Add(waybill.Receiver{Key: "refund", Event: "order.failed", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		reg.Add(waybill.Receiver{Key: "chat", Event: "order.failed", Run: func(_ context.Context, d *waybill.Delivery) error {
			if strings.Contains(string(d.Event.Payload), `"ship"`) {
				return waybill.Cancel(nil)
			}
			return nil
		}})
		st := s.Open(reg)
		s.deliver(st, "order")
		for _, wait := range []time.Duration{0, 40 * day} {
			time.Sleep(wait)
			s.runAPrune(st)
			report, err := ops.Status(s.Context(), st, nil)
			s.wantError("<nil>", err)
			p := slices.DeleteFunc(report.Problems, func(p ops.Problem) bool { return p.Kind != "failed" })
			if len(p) != 1 || !strings.Contains(p[0].Text, "1 delivery to ship failed") {
				s.Errorf("after %v, the status reports %d failures: %.300v", wait, len(p), fmt.Sprint(p))
			}
			fired, err := failure.FiredByReceiver(s.Context(), st)
			if !slices.Equal(fired["ship"], []string{"order.failed"}) {
				s.Errorf("after %v, the failure events are %q: %v", wait, fired, err)
			}
		}
		s.want("after 40 days", "order")
	})
}

func TestTheStatusAdvisesNoRetryOfFailuresThatAreDealtWith(t *testing.T) {
	eachShared(t, func(s shared) {
		s.deliver(s.openFailing(0, ""), "bad.order")
		s.deliver(s.openFailing(0, "crm.failed"), "bad.order", "bad.order")
		s.wantFailed("1 delivery to crm failed for good")
		s.wantFailed("so a retry leaves those out")
	})
}

// countingPrunes counts the batches.
type countingPrunes struct {
	store.Store
	batches *int
}

func (c countingPrunes) Prune(ctx context.Context, request store.PruneRequest) (store.Pruned, error) {
	*c.batches++
	return c.Store.Prune(ctx, request)
}

// Neither an event that stays for another reason, nor the weekly check, makes a prune go through the failures again.
func TestKeptFailuresDoNotSlowDownThePrune(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(0, "")
		late := waybill.Envelope{Event: waybill.Event{Name: "good", Payload: []byte("{}")}, DueAt: time.Now().Add(300 * day)}
		for range 2 {
			_, err := st.FireAll(s.Context(), late)
			s.wantError("<nil>", err)
			s.deliver(st, slices.Repeat([]string{"bad.order"}, 60)...)
		}
		prunes := func(when string, left int) {
			s.Helper()
			batches := 0
			prune.New(countingPrunes{st, &batches}, quiet, prune.Settings{BatchSize: 4}).Once(s.Context())
			if events := s.Count("event"); batches > 8 || events != left {
				s.Errorf("%s, the prune needed %d batches and left %d events, want %d", when, batches, events, left)
			}
		}
		for _, when := range []string{"at first", "later"} {
			s.deliver(st, "good")
			time.Sleep(40 * day)
			prunes(when, 122)
		}

		failed, err := st.Deliveries(s.Context(), store.Filter{Status: waybill.Failed, Limit: -1})
		s.wantError("<nil>", err)
		_, _, err = ops.Cancel(s.Context(), st, store.Filter{IDs: []int64{failed[30].ID}, Status: waybill.Failed}, ops.Action{})
		s.wantError("<nil>", err)
		time.Sleep(31 * day)
		prunes("after the dismissal", 122) // with the record of the cancel
	})
}
