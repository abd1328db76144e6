package together

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestRunsThatHangAfterTheirWorkerGaveUp(t *testing.T) {
	onEachStore(t, func(s *shop) {
		gate := make(chan struct{})
		hangs := then(func(context.Context, string) error { <-gate; return nil })
		st := s.open(s.receiver("crm", "placed", hangs, withLease(2*time.Second)))
		s.queue = s.asynqOn(services.OwnRedis(s))
		s.serve(st, bridge.Options{Slots: 3})
		open := s.closeAtEnd(gate)
		s.fire(st, "placed", "a1", "a2", "a3", "a4", "a5")
		time.Sleep(time.Minute + 21*time.Second) // the worker waits for them for a minute
		if slots := must(ops.Running(s.Context(), s.tool))(s); slots.Busy != 3 {
			s.Errorf("%d slots are busy, want 3", slots.Busy)
		}
		s.wantProblem("slots_held", "hanging in 3 of the 3 slots of worker ", "bridge --namespace shop processes")
		s.wantProblem("slots_held", "(deliveries ", "bridge --namespace shop processes")
		open()
		time.Sleep(11 * time.Second)
		s.wantHealthy()
	})
}

func TestRunOfAWorkerThatIsGoneIsOneProblem(t *testing.T) {
	onEachStore(t, func(s *shop) {
		st := s.open(s.receiver("crm", "placed", withLease(time.Hour)))
		s.fire(st, "placed", "a1")
		claimed := must(st.Claim(s.Context(), store.ClaimRequest{Relay: "r", Receivers: []string{"crm"}, Limit: 1, Lease: time.Minute}))(s)
		must(st.Take(s.Context(), waybill.TakeRequest{Worker: "gone:1:aa", Messages: []waybill.Message{claimed[0].Message}}))(s)
		must(0, st.Heartbeat(s.Context(), store.Process{ID: "gone:1:aa", Kind: "worker"}))(s)
		time.Sleep(time.Minute)
		s.serve(st, bridge.Options{})
		for range 4 {
			s.wantProblem("lost_runs", "retry --lost")
			s.advance(5 * time.Minute)
		}
		if n := must(retriedOnly(ops.Retry(s.Context(), s.tool, store.Filter{}, ops.Action{By: "ann", Lost: true})))(s); n != 1 {
			s.Fatalf("retried %d lost runs", n)
		}
		s.awaitRuns("a1")
		s.wantHealthy()
	})
}

func TestDeploysThatLeaveARunBehindAreNoProblem(t *testing.T) {
	onEachStore(t, func(s *shop) {
		st := s.open(s.receiver("crm", "placed", withLease(time.Hour)))
		s.fire(st, "placed", "a1")
		hangs := func(r *waybill.Receiver) {
			r.Run = func(context.Context, *waybill.Delivery) error { <-s.Context().Done(); return nil }
		}
		for range 5 {
			stop := s.serve(s.open(s.receiver("crm", "placed", withLease(time.Hour), hangs)), bridge.Options{})
			time.Sleep(15 * time.Second)
			if running := s.deliveries(waybill.Running); len(running) != 1 || running[0].Attempts+running[0].LostRuns != 0 {
				s.Errorf("running are %+v, want the delivery in its first attempt", running)
			}
			stop()
		}
		s.logger, s.log = logtest.New() // the workers have logged the runs that they left
		s.serve(st, bridge.Options{})
		time.Sleep(15 * time.Second)
		s.awaitRuns("a1")
		s.wantHealthy()
	})
}

// A relay of the old release starts after one of the new release, and checks an event that ran under the new name.
func TestOldReleaseMissesNothingOfTheNewName(t *testing.T) {
	onEachStore(t, func(s *shop) {
		old := s.open(s.receiver("mail", "placed", subscribes))
		rename := func(reg *waybill.Registry) { reg.Rename("mail", "receipt") }
		stopNew := s.serve(s.open(s.receiver("receipt", "placed", subscribes), rename), bridge.Options{})
		stopOld := s.serve(old, bridge.Options{})
		stopOld()
		s.fire(s.tool, "placed", "a1")
		s.awaitRuns("a1")
		stopNew()
		s.serve(old, bridge.Options{})
		time.Sleep(7 * time.Second)
		s.wantHealthy()
	})
}

func TestOutageOfTheQueueEndsInAnIdleLane(t *testing.T) {
	onEachStore(t, func(s *shop) {
		server := services.OwnRedis(s)
		s.queue = s.asynqOn(server)
		st := s.open(s.receiver("crm", "placed"))
		s.serve(st, bridge.Options{})
		server.Kill()
		s.fire(st, "placed", "a1")
		time.Sleep(time.Second)
		n, _, err := ops.Cancel(s.Context(), s.tool, everything, byAnn)
		must(n, err)(s)
		time.Sleep(45 * time.Second)
		s.wantProblem("queue_down")
		server.Start()
		time.Sleep(45 * time.Second)
		if problems := s.problems(); problems != "" {
			s.Errorf("after the outage: %s", problems)
		}
	})
}

func (s *shop) asynqOn(server *services.Server) *asynq.Backend {
	return must(asynq.New(services.NewRedisClient(s, server.URL), asynq.Options{Logger: s.logger, CheckInterval: time.Second}))(s)
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
