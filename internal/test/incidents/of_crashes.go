package incidents

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/store"
)

// loseRuns lets runs of the queued deliveries end without an outcome, and queues them again.
func (s *Shop) loseRuns(messages []waybill.Message, runs int) []waybill.Message {
	for range runs {
		for _, claim := range s.take(messages) {
			_, err := s.program.Extend(s.t.Context(), claim, 0)
			s.must(err)
		}
		after(time.Second)(s)
		messages = s.claimWith(store.ClaimRequest{Limit: len(messages), Expired: true})
	}
	return messages
}

// crashThrice lets three workers start and end, the last of which does the work.
func (s *Shop) crashThrice(work func()) {
	s.relay.Queue.Keyed, s.worker.Queue = []string{s.Receiver}, &store.QueueState{}
	successor := s.worker
	stopWorker(s)
	for pid := range 3 {
		s.worker.ID = fmt.Sprintf("crashed:%d:cc", pid)
		s.must(s.program.Heartbeat(s.t.Context(), s.worker))
	}
	work()
	s.worker, s.running = successor, append(s.running, &s.worker)
	s.delivered.Store(0)
}

var _ = register([]Incident{{
	Kind: problem.Crashing, Cause: "one receiver",
	begin:  fireAgo(time.Minute, func(s *Shop) { s.crashThrice(func() { s.take(s.claim(2)) }) }),
	Advice: []Advice{{Command: "pause"}},
}, {
	Kind: problem.Quarantined, Cause: "a receiver", setups: ordinary,
	begin:  fireAgo(time.Minute, func(s *Shop) { s.pause(s.Receiver, store.Quarantined, time.Hour) }),
	Advice: resumes(byStatus, showFirst),
}, {
	Kind: problem.Quarantined, Cause: "a task type", setups: outboxes, flow: &waybill.Flow{Ordered: true},
	begin: fireAgo(time.Minute, func(s *Shop) {
		hold := &flow.Pause{By: s.worker.ID, Reason: "a test", Since: s.now(), Until: s.now().Add(time.Hour), Cause: store.Quarantined}
		setting := flow.Setting{Receiver: s.Receiver, Scope: flow.OneKey, Target: s.Key, Pause: hold}
		s.must(flowrows.TableOf(s.program).SetLimit(s.t.Context(), setting))
		s.claim(1)
	}),
	Advice: resumes(byStatus, showFirst),
}, {
	Kind: problem.Isolated, Cause: "three kills",
	begin: fireAgo(time.Minute, func(s *Shop) {
		messages := s.loseRuns(s.claim(1), store.AloneAfter)
		_, err := s.program.Release(s.t.Context(), store.ReleaseRequest{Claims: messages, Delay: time.Hour})
		s.must(err)
		s.worker.Queue = &store.QueueState{Isolated: []int64{messages[0].DeliveryID}}
		s.run(succeeded)
		s.delivered.Store(0)
	}),
	Advice: []Advice{{Command: "retry --now", Delivers: 1}, {From: showFirst, Command: "retry delivery 1 --now", Delivers: 1}},
}})
