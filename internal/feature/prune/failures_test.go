package prune_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// openFailing has a receiver that fails every event whose name begins with "bad.", and one that handles its failure events.
func (s shared) openFailing(keep time.Duration, onFailure string) store.Store {
	reg := waybill.NewRegistry("shop")
	reg.SetRetention("bad.private", 7*day, waybill.WhenSettled)
	run := func(_ context.Context, d *waybill.Delivery) error {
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
		s.wantFailed("will be deleted from " + time.Now().Add(7*day).UTC().Format(time.DateOnly))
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

func TestADeclaredRetentionAlsoDeletesFailures(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(30*day, "")
		s.deliver(st, "bad.order")
		s.wantFailed("will be deleted from " + time.Now().Add(30*day).UTC().Format(time.DateOnly))
		time.Sleep(31 * day)
		s.runAPrune(st)
		s.want("after its time", "")
	})
}

func TestAFailureIsDealtWithOnceItsEventIsDelivered(t *testing.T) {
	for onFailure, left := range map[string]string{"crm.failed": "", "nobody.listens": "bad.order"} {
		t.Run(onFailure, func(t *testing.T) {
			eachShared(t, func(s shared) {
				st := s.openFailing(0, onFailure)
				s.deliver(st, "bad.order")
				if left == "" {
					s.wantFailed("")
				}
				time.Sleep(40 * day)
				s.runAPrune(st)
				s.want("after 40 days", left)
			})
		})
	}
}

func TestTheStatusAdvisesNoRetryOfFailuresThatAreDealtWith(t *testing.T) {
	eachShared(t, func(s shared) {
		s.deliver(s.openFailing(0, ""), "bad.order")
		s.deliver(s.openFailing(0, "crm.failed"), "bad.order", "bad.order")
		s.wantFailed("1 delivery to crm failed for good")
		s.wantFailed("by their ids")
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

func TestKeptFailuresAreNotReadAgainByEachPrune(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.openFailing(0, "")
		s.deliver(st, append(strings.Fields(strings.Repeat("bad.order ", 40)), "good")...)
		time.Sleep(40 * day)
		batches := func() (n int) {
			prune.New(countingPrunes{st, &n}, quiet, prune.Settings{BatchSize: 4}).Once(s.Context())
			return n
		}
		if first, second := batches(), batches(); first < 10 || second > 2 || s.Count("event") != 40 {
			s.Errorf("the prunes needed %d and %d batches, and left %d events", first, second, s.Count("event"))
		}
	})
}
