package together

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// relayOnce makes one pass of a service that has nothing to do with the test's events.
func (s *shop) relayOnce(declared ...declaration) {
	st := s.open(append(declared, s.receiver("default", "other"))...)
	must(must(relay.New(relay.Config{Store: st, Backend: local.New(), Logger: s.logger}))(s).Once(s.Context(), 0))(s)
}

// Rows from SQL give the same runs, whichever relay fires them and whenever the subscriber plans them.
func TestResultDoesNotDependOnTheFirstRelay(t *testing.T) {
	t.Parallel()
	latest := withFlow(waybill.Flow{Ordered: true, Latest: true})
	delayed := func(r *waybill.Receiver) { r.Delay = time.Hour }
	failsOnce := func(r *waybill.Receiver) {
		var failed atomic.Bool
		r.Flow = &waybill.Flow{Ordered: true}
		r.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			if r.Subscribe && !failed.Swap(true) {
				return nil, errors.New("not now")
			}
			return []waybill.Target{{Name: "a"}}, nil
		}
	}
	dueAt := bubble.Start.Add(time.Hour)
	for name, c := range map[string]struct {
		options       []option
		first, second any // the due times
		want          string
	}{
		"due_at":               {[]option{inOrder}, dueAt, nil, "a1 a2"},
		"due_at and a failure": {[]option{failsOnce}, dueAt.Add(time.Minute), dueAt, "a1 a2"},
		"Delay":                {[]option{inOrder, delayed}, nil, bubble.Start, "a1 a2"},
		"Latest":               {[]option{latest, delayed}, dueAt, nil, "a2"},
	} {
		for _, kind := range []string{"direct", "subscriber", "subscriber that was down"} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				onEachStore(t, func(s *shop) {
					keep := func(reg *waybill.Registry) { reg.SetRetention("changed", 0, waybill.WhenSucceeded) } // in each service
					subscribe := func(r *waybill.Receiver) { r.Subscribe = kind != "direct" }
					cache := s.receiver("cache", "changed", append([]option{subscribe}, c.options...)...)
					_, stop := s.start(cache, keep)
					stop()
					s.insert("changed", "a1", c.first, nil)
					s.insert("changed", "a2", c.second, nil)
					if kind != "direct" {
						s.relayOnce(keep)
					}
					if kind != "subscriber that was down" {
						stop = s.serve(s.open(cache, keep), bridge.Options{})
						time.Sleep(time.Second)
						stop()
						s.wantRuns("")
					}
					time.Sleep(2 * time.Hour)
					s.start(cache, keep)
					s.outcomes()
					s.wantRuns(c.want)
					must(s.tool.Prune(s.Context(), store.PruneRequest{Keep: 100 * time.Hour}))(s)
					if left := must(s.tool.Events(s.Context(), store.EventFilter{Name: "changed"}))(s); len(left) > 0 {
						s.Errorf("%d events are left after their success", len(left))
					}
				})
			})
		}
	}
}

func TestCancelOfScheduledWorkLeavesASubscribersDueWork(t *testing.T) {
	onEachStore(t, func(s *shop) {
		mail := s.receiver("mail", "placed", subscribes)
		_, stop := s.start(mail)
		stop()
		s.fire(s.open(s.receiver("review", "placed", func(r *waybill.Receiver) { r.Delay = time.Hour })), "placed", "a1", "a2", "a3")
		for state, want := range map[string]int{"unplanned": 3, "scheduled": 3, "waiting": 3, "retrying": 0, stored.Owed: 6} {
			if n := must(s.tool.Matching(s.Context(), store.CountRequest{Filter: store.Filter{State: state}}))(s); n != want {
				s.Errorf("%d deliveries are %s, want %d", n, state, want)
			}
		}
		if n, _, err := ops.Cancel(s.Context(), s.tool, store.Filter{Status: waybill.Pending, State: "scheduled"}, byAnn); n != 3 {
			s.Fatalf("cancelled %d, want 3: %v", n, err)
		}

		// This is the repair that CHANGELOG.md advises.
		n, _, err := ops.Cancel(s.Context(), s.tool, store.Filter{Receiver: "mail", Limit: 1}, byAnn)
		if must(n, err)(s) != 1 || must(retriedOnly(ops.Retry(s.Context(), s.tool, store.Filter{Receiver: "mail", Status: waybill.Cancelled}, byAnn)))(s) != 1 {
			s.Fatal("a cancelled placeholder was not retried")
		}
		s.start(mail)
		s.awaitRuns("a1", "a2", "a3")
	})
}

// docs/other-languages.md advises this.
func TestReminderMovesWithANewDedupeKey(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.start(s.receiver("mail", "reminder"))
		s.insert("reminder", "first", time.Now().Add(time.Hour), "reminder-7-v1")
		poll.Until(s, "the row is fired", func() bool { return len(s.deliveries("")) == 1 })
		var filter store.Filter
		must(console.ByOwnIDs(s.Context(), s.tool, port.OwnIDs{DedupeKey: "reminder-7-v1"}, &filter))(s)
		n, _, err := ops.Cancel(s.Context(), s.tool, filter, byAnn)
		must(n, err)(s)
		s.insert("reminder", "dropped", nil, "reminder-7-v1")
		s.insert("reminder", "moved", nil, "reminder-7-v2")
		s.awaitRuns("moved")
	})
}

func TestDueAtOfAnEnvelope(t *testing.T) {
	t.Parallel()
	delayed := func(r *waybill.Receiver) { r.Delay = 3 * time.Hour }
	for _, kind := range []string{"direct", "subscriber", "declared subscriber", "replay"} {
		t.Run(kind, func(t *testing.T) {
			onEachStore(t, func(s *shop) {
				subscribe := func(r *waybill.Receiver) { r.Subscribe = strings.HasSuffix(kind, "subscriber") }
				cache := s.receiver("cache", "changed", inOrder, delayed, subscribe)
				_, stop := s.start(cache)
				stop()
				producer := s.open()
				if kind == "direct" || kind == "declared subscriber" {
					producer = s.open(cache)
				}
				at := func(name string, in time.Duration) waybill.Envelope {
					return waybill.Envelope{Event: eventOf("changed", name), DueAt: time.Now().Add(in)}
				}
				must(producer.FireAll(s.Context(), at("a1", time.Hour)))(s)
				must(producer.FireAll(s.Context(), at("a2", time.Hour), at("b1", -time.Hour), eventOf("changed", "c1")))(s)
				if kind == "replay" {
					must(s.open(cache).Replay(s.Context(), "cache", store.EventFilter{}))(s)
				}
				for _, want := range []string{"b1", "b1 a1 a2", "b1 a1 a2 c1"} {
					_, stop = s.start(cache)
					time.Sleep(time.Second)
					stop()
					s.wantRuns(want)
					time.Sleep(100 * time.Minute)
				}
				_, err := producer.FireAll(s.Context(), waybill.Envelope{Event: eventOf("changed", "d"), DueAt: time.Unix(1<<40, 0)})
				if err == nil || !strings.Contains(err.Error(), "DueAt") {
					s.Errorf("a time in the wrong unit: %v", err)
				}
			})
		})
	}
}
