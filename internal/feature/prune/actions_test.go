package prune_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// act leaves n records in the log.
func (s shared) act(st store.Store, n int) {
	s.Helper()
	for i := range n {
		_, err := ops.DismissUnmatched(s.Context(), st, "audit."+time.Now().Format("060102.")+string(rune('a'+i/26))+string(rune('a'+i%26)),
			true, ops.Action{By: "ann"})
		s.wantError("<nil>", err)
	}
}

func (s shared) wantRecords(when string, want int) {
	s.Helper()
	if got := s.Count(`event WHERE name = 'waybill.action' AND payload IS NOT NULL`); got != want {
		s.Errorf("%s, the log has %d records, want %d", when, got, want)
	}
}

func TestNothingShortensTheYearOfAnAction(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.open("shop", time.Hour)
		s.act(st, 1)
		s.Exec(`UPDATE #event SET keep_seconds = NULL`) // as release 0.15.0 has written it
		s.act(s.open("", 0), 2)
		if n := s.Count(`event WHERE keep_seconds = 365 * 86400`); n != 1 {
			s.Errorf("%d new records tell a relay of 0.15.0 about their year, want 1", n)
		}
		time.Sleep(364 * day)
		s.once(st)
		s.wantError("<nil>", s.prune(st, time.Hour))
		s.wantError("<nil>", s.prune(s.open("", 0), time.Hour))
		s.wantRecords("after 364 days", 2)
		time.Sleep(2 * day)
		s.once(st)
		s.wantRecords("after a year", 0)
	})
}

func TestActionsStayForALongerRetention(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.open("shop", 0)
		s.act(st, 30)
		s.wantError("<nil>", prune.Change(s.Context(), s.open("shop", 700*day), "shop", 900*day))
		time.Sleep(899 * day)
		s.once(st)
		s.wantRecords("after 899 days", 30)
		batches := 0
		if prune.New(countingPrunes{st, &batches}, quiet, prune.Settings{BatchSize: 4}).Once(s.Context()); batches > 1 {
			s.Errorf("the next prune needed %d batches", batches)
		}
		time.Sleep(2 * day)
		s.once(st)
		s.wantRecords("after the service's time", 0)
	})
}

func TestActionsKeepALongerRetentionOfTheirOwn(t *testing.T) {
	eachShared(t, func(s shared) {
		reg := waybill.NewRegistry("shop")
		reg.SetRetention("waybill.action", 900*day, "")
		st := s.Open(reg)
		s.act(st, 1)
		time.Sleep(899 * day)
		s.once(st)
		s.wantRecords("after 899 days", 1)
	})
}

func TestTheLogDoesNotSlowDownThePrune(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.open("shop", 0)
		s.act(st, 60)
		time.Sleep(40 * day)
		for range 2 {
			s.fire(st, 35)
			batches := 0
			prune.New(countingPrunes{st, &batches}, quiet, prune.Settings{BatchSize: 4}).Once(s.Context())
			if s.want("beside the log", ""); batches > 4 {
				s.Errorf("the prune needed %d batches", batches)
			}
			s.wantRecords("after 40 days", 60)
		}
		time.Sleep(330 * day)
		s.once(st)
		s.wantRecords("after a year", 0)
	})
}

func TestThePrunesRecordHasTheTimesThatApplied(t *testing.T) {
	eachShared(t, func(s shared) {
		shop, operator := s.open("shop", 5*day), s.open("", 0)
		s.runAPrune(s.open("billing", 365*day))
		s.runAPrune(shop)
		s.fire(shop, 10)
		s.wantError("<nil>", s.prune(operator, 0))
		records, err := operator.Events(s.Context(), store.EventFilter{Name: "waybill.action"})
		if len(records) != 1 || !strings.Contains(string(records[0].Payload), `"no service: 365d, billing: 365d, shop: 5d"`) {
			s.Errorf("the log has %v, %v", records, err)
		}
	})
}

func TestAProgramsRoutineWorkDoesNotStayForAYear(t *testing.T) {
	eachShared(t, func(s shared) {
		st := s.open("shop", 0)
		s.wantError("<nil>", st.Transaction(s.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := ops.DismissUnmatched(ctx, in, "audit.read", true, ops.Action{By: "shop"})
			return err
		}))
		s.act(st, 1)
		time.Sleep(29 * day)
		s.once(st)
		s.wantRecords("after 29 days", 2)
		time.Sleep(2 * day)
		s.once(st)
		s.wantRecords("after 31 days", 1)
	})
}
