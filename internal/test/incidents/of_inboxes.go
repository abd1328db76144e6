package incidents

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/store"
)

// runInbox adds the heartbeat of an Inbox.
func runInbox(s *Shop, state store.InboxState) {
	state.Queue, state.Since = s.Name, s.now()
	s.running = append(s.running, &store.Process{ID: "host:1:cc", Kind: "worker", Queue: &store.QueueState{Inbox: &state}})
}

// leaveLine lets the Inbox go on, as it does once the first message of its line is no longer waiting.
func leaveLine(s *Shop) {
	waiting, err := s.program.Deliveries(s.t.Context(), store.Filter{Events: []int64{1}, State: "scheduled"})
	if s.must(err); len(waiting) == 0 {
		redeploy(s)
	}
}

var _ = register([]Incident{{
	Kind: problem.InboxStuck, Cause: "a missing queue", setups: ordinary,
	begin:  func(s *Shop) { runInbox(s, store.InboxState{Activity: inboxes.Failing, Error: "no such queue"}) },
	repair: redeploy,
	Advice: []Advice{{Command: "status --watch", Shows: "no such queue"}},
}, {
	Kind: problem.InboxStuck, Cause: "a message that keeps failing", setups: ordinary,
	begin: func(s *Shop) {
		_, err := s.program.FireAll(s.t.Context(), waybill.Envelope{Event: eventOf(s.Key), DueAt: s.now().Add(24 * time.Hour)})
		s.must(err)
		runInbox(s, store.InboxState{Activity: inboxes.Reading, StuckEvent: 1, StuckError: "it isn't an order"})
	},
	repair: redeploy,
	Advice: []Advice{{Command: "show event", Shows: "NAME"}, {Command: "cancel --event 1", Then: leaveLine}},
}, {
	Kind: problem.InboxStuck, Cause: "a message that is too large", setups: ordinary,
	begin: func(s *Shop) {
		_, err := s.program.Pause(s.t.Context(), store.PauseRequest{
			Lane: s.Lane, Receiver: stored.InboxReader(s.Name, "shop"), By: "the inbox", Reason: "it is too large",
		})
		s.must(err)
	},
	Advice: []Advice{{Command: "resume"}},
}})
