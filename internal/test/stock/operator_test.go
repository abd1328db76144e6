package stock

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestReplayFollowsTheRecords(t *testing.T) {
	each(t, func(s *shop) {
		first := s.on("first", waybill.Options{Lane: "other"})
		s.worker(first)()
		s.fire(1, 2)
		latest := waybill.Options{Lane: "mail", Flow: &waybill.Flow{Ordered: true, Latest: true, Key: byCustomer}}
		s.worker(first, s.on("receipt", inMail), s.on("ledger", inOrder), s.withTargets, s.on("latest", latest))
		s.stockRelay()
		other := waybill.NewRegistry("bank")
		waybill.Declare[order](other, "order.placed")
		bankEvents, err := s.db.Open(other).FireAll(s.Context(), order{"acme", 3})
		s.must(err)

		operator := s.db.Open(waybill.NewRegistry(""))
		for _, want := range []int{6, 0} {
			did, err := ops.ReplayAll(s.Context(), operator, ops.ReplayRequest{}, ops.Action{By: "ann"})
			skipped, _ := errors.AsType[*store.SkippedError](err)
			if did.Added != want || skipped == nil || len(skipped.Events) != 2 || !strings.Contains(err.Error(), "targets of receiver latest") {
				s.Errorf("the replay has added %d (%v), want %d, and to skip those of latest", did.Added, err, want)
			}
			time.Sleep(10 * time.Second)
		}
		s.wantRuns("receipt", "1", "2")
		s.wantRuns("ledger", "acme1", "acme2")
		s.wantRuns("push", "a1", "a2", "b1", "b2")
		s.wantRuns("latest")

		ofBank := ops.ReplayRequest{Events: store.EventFilter{IDs: bankEvents}}
		if did, err := ops.ReplayAll(s.Context(), operator, ofBank, ops.Action{By: "ann"}); did.Added != 0 || err != nil {
			s.Errorf("the replay has given the event of another service to %d receivers (%v)", did.Added, err)
		}

		again := ops.ReplayRequest{Receivers: []string{"receipt"}, Reopen: true, Events: store.EventFilter{IDs: []int64{1}}}
		if did, err := ops.ReplayAll(s.Context(), operator, again, ops.Action{By: "ann"}); did.Reopened != 1 || err != nil {
			s.Errorf("the replay has reopened %d (%v), want 1", did.Reopened, err)
		}
	})
}

func TestAReplayKnowsARenameAfterAnOldWorkerHasRestarted(t *testing.T) {
	onSQLite(t, func(s *shop) {
		stopOld := s.worker(s.on("receipt", inMail))
		s.stockRelay("mail")
		s.fire(1)
		time.Sleep(10 * time.Second)
		stopOld()
		s.worker(s.on("letter", inMail), func(reg *waybill.Registry) { reg.Rename("receipt", "letter") })
		time.Sleep(10 * time.Second)
		s.fire(2)
		time.Sleep(10 * time.Second)
		s.worker(s.on("receipt", inMail))
		time.Sleep(time.Second)

		did, err := ops.ReplayAll(s.Context(), s.db.Open(waybill.NewRegistry("")), ops.ReplayRequest{}, ops.Action{By: "ann"})
		if did.Added != 0 || err != nil {
			s.Errorf("the replay has added %d (%v)", did.Added, err)
		}
	})
}
