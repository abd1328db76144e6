package incidents

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/problem"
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

var _ = register([]Incident{{
	Kind: problem.Isolated, Cause: "three kills",
	begin: fireAgo(time.Minute, func(s *Shop) {
		messages := s.loseRuns(s.claim(1), store.AloneAfter)
		_, err := s.program.Release(s.t.Context(), messages, time.Hour)
		s.must(err)
		s.worker.Queue = &store.QueueState{Isolated: []int64{messages[0].DeliveryID}}
		s.run(succeeded)
		s.delivered.Store(0)
	}),
	Advice: []Advice{{Command: "retry --now", Delivers: 1}, {From: showFirst, Command: "retry 1 --now", Delivers: 1}},
}})
