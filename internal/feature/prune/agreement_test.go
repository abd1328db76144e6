package prune_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

func (s shared) startWorker(st store.Store) (stop func()) {
	w, err := worker.New(worker.Config{Store: st, Backend: local.New(), Logger: quiet})
	if err != nil {
		s.Fatal(err)
	}
	return s.run(w.Run)
}

func (s shared) wantRecorded(want string) {
	s.Helper()
	lines, err := prune.Recorded(s.Context(), s.open("", 0))
	if got := strings.Join(lines, ", "); got != want || err != nil {
		s.Errorf("the records are %q (%v), want %q", got, err, want)
	}
}

// wantProblem takes parts of the text and the command of the problem with the retention, or none if there shouldn't be one.
func (s shared) wantProblem(parts ...string) {
	s.Helper()
	report, err := ops.Status(s.Context(), s.open("", 0), nil)
	report.Problems = slices.DeleteFunc(report.Problems, func(p ops.Problem) bool { return p.Kind != "different_retention" })
	if err != nil || len(report.Problems) != min(len(parts), 1) {
		s.Fatalf("the problems are %+v (%v), want %q", report.Problems, err, parts)
	}
	for _, part := range parts {
		if p := report.Problems[0]; !strings.Contains(p.Text+p.Fix, part) {
			s.Errorf("the problem is %q with %q, want %q in it", p.Text, p.Fix, part)
		}
	}
}

func TestAProcessWithoutATimeDoesNotAgreeToAShorterOne(t *testing.T) {
	for name, start := range map[string]func(shared, store.Store) func(){"relay": shared.start, "worker": shared.startWorker} {
		t.Run(name, func(t *testing.T) {
			eachShared(t, func(s shared) {
				production := s.open("shop", 0)
				stop := start(s, production)
				s.fire(production, 10)
				s.once(oneOff{production, time.Hour})
				s.start(s.open("shop", time.Hour))
				time.Sleep(130 * time.Second)
				s.want("beside it", "shop.10")
				s.wantProblem()
				time.Sleep(9 * time.Minute)
				s.wantProblem("after 1h, but that isn't in effect", "retention shop 1h")

				stop()
				start(s, s.open("shop", time.Hour))
				time.Sleep(70 * time.Second)
				s.want("once all ask for it", "")
				s.wantProblem()
			})
		})
	}
}

// A declared time also applies to failures, which otherwise stay.
func TestDeclaringTheDefaultTimeNeedsAgreementToo(t *testing.T) {
	eachShared(t, func(s shared) {
		s.start(s.open("shop", 0))
		s.start(s.open("shop", store.DefaultKeep))
		time.Sleep(11 * time.Minute)
		s.wantProblem("retention shop 30d")
		if plan, err := prune.ForOperator(s.Context(), s.open("", 0), 0); err != nil || !plan.Request.KeepsFailuresOf("shop") {
			s.Errorf("the request is %+v (%v), want one that keeps the failures", plan.Request, err)
		}
	})
}

func TestAWorkerThatDoesNotReportItsTimeDoesNotAgree(t *testing.T) {
	eachShared(t, func(s shared) {
		shop := s.open("shop", 7*day)
		s.start(shop)
		for range 13 {
			released := store.Process{ID: "0.15.0", Kind: "worker", Queue: &store.QueueState{Service: "shop"}}
			s.wantError("<nil>", shop.Heartbeat(s.Context(), released))
			time.Sleep(10 * time.Second)
		}
		s.wantRecorded("shop: 30d")
		time.Sleep(time.Minute)
		s.wantRecorded("shop: 7d")
	})
}

// After an outage of the database, the first process to come back finds only old heartbeats.
func TestAnOldHeartbeatCountsUntilItsProcessHasHadTimeToWriteAnother(t *testing.T) {
	eachShared(t, func(s shared) {
		shop := s.open("shop", 7*day)
		silent := store.Process{ID: "silent", Kind: "relay", Queue: &store.QueueState{Service: "shop", Keep: new(0.0)}}
		s.wantError("<nil>", shop.Heartbeat(s.Context(), silent))
		time.Sleep(5 * time.Minute)
		s.run(func(ctx context.Context) error {
			return bridge.Run(ctx, shop, local.New(), bridge.Options{Logger: quiet, PruneEvery: time.Second})
		})
		time.Sleep(20 * time.Second)
		s.wantRecorded("shop: 30d")
		time.Sleep(20 * time.Second)
		s.wantRecorded("shop: 7d")
	})
}

func TestAProcessThatStartsWithoutTheShorterTimeReportsIt(t *testing.T) {
	eachShared(t, func(s shared) {
		nobody := s.open("", 0)
		s.runAPrune(s.open("shop", 7*day))
		s.runAPrune(s.open("shop", time.Hour))
		s.wantProblem()
		logger, log := logtest.New()
		production := s.open("shop", 0)
		stop := s.run(func(ctx context.Context) error {
			return bridge.Run(ctx, production, local.New(), bridge.Options{Logger: logger})
		})
		log.Want(s.T, 1, "WARN", "shorter time")
		s.wantProblem("shortened from 30d to 1h", "retention shop default")
		s.wantError("<nil>", prune.Change(s.Context(), nobody, "shop", 0))
		s.wantProblem()
		if plan, err := prune.ForOperator(s.Context(), nobody, 0); err != nil || !plan.Request.KeepsFailuresOf("shop") {
			s.Errorf("the request is %+v (%v), want one that keeps the failures again", plan.Request, err)
		}

		s.wantError("<nil>", prune.Change(s.Context(), nobody, "shop", 365*day))
		stop()
		s.runAPrune(s.open("shop", 90*day))
		s.startWorker(s.open("shop", 0))
		s.wantProblem("shortened from 365d to 90d", "retention shop 365d")
		s.wantError("<nil>", prune.Change(s.Context(), nobody, "shop", 90*day))
		s.wantProblem()
	})
}

func TestAnOperatorCanChangeATimeUnlessARelayWouldUndoThat(t *testing.T) {
	eachShared(t, func(s shared) {
		nobody := s.open("", 0)
		s.start(s.open("shop", 7*day))
		time.Sleep(70 * time.Second)
		for _, keep := range []time.Duration{0, day, 90 * day} {
			s.wantError("a running relay of shop", prune.Change(s.Context(), nobody, "shop", keep))
		}
		s.start(s.open("shop", 0))
		s.wantError("<nil>", prune.Change(s.Context(), nobody, "shop", 90*day))
		time.Sleep(130 * time.Second)
		s.wantRecorded("shop: 90d")
	})
}

func TestOnlyARelayOrAWorkerRecordsForever(t *testing.T) {
	eachShared(t, func(s shared) {
		shop := s.open("shop", 0)
		fireCode := func() {
			code := waybill.Envelope{Event: waybill.Event{Name: "code", Payload: []byte("1")}, Delete: waybill.WhenSettled}
			_, err := shop.FireAll(waybill.Suppress(s.Context(), "it needs no receiver"), code)
			s.wantError("<nil>", err)
		}
		s.start(shop)
		var log *logtest.Log
		s.Logger, log = logtest.New()
		script := s.open("shop", -1)
		s.fire(script, 40)
		fireCode()
		time.Sleep(70 * time.Second)
		s.want("after a script", "")
		log.Want(s.T, 1, "WARN", "forever")

		s.startWorker(script)()
		fireCode()
		time.Sleep(130 * time.Second)
		s.want("after a worker", "code")
		s.wantRecorded("shop: forever")
	})
}
