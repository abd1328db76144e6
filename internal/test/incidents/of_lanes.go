package incidents

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/store"
)

// bulk is a second receiver in the shop's lane.
const bulk = "search.index"

var _ = register([]Incident{{
	Kind: problem.Late, Cause: "behind another backlog", setups: ordinary,
	begin: waitBehindBulk, repair: separateLanes,
	Advice: []Advice{{Command: "running", Shows: bulk}},
}, {
	Kind: problem.Limited, Cause: "in order behind another backlog", setups: ordinary, flow: &waybill.Flow{Ordered: true},
	begin: waitBehindBulk, repair: separateLanes,
	Advice: []Advice{{Command: "running", Shows: bulk}},
}})

// waitBehindBulk fires a few deliveries after a backlog that will be done soon, and so is no problem itself.
func waitBehindBulk(s *Shop) {
	ctx, reg := s.t.Context(), waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: bulk, Event: "page.changed", Options: waybill.Options{Lane: s.Lane},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	both := []string{s.Receiver, bulk}
	s.relay.Receivers, s.relay.Queue.Receivers, s.worker.Receivers = both, both, both
	s.worker.Running = slots - 1
	s.ago(9 * time.Minute)
	program := s.open(reg)
	_, err := program.FireAll(ctx, slices.Repeat([]any{waybill.Event{Name: "page.changed", Payload: []byte("{}")}}, 500)...)
	s.must(err)
	fireAgo(8*time.Minute, nil)(s)
	for minutes := 8; minutes >= 0; minutes-- {
		s.ago(time.Duration(minutes) * time.Minute)
		if s.incident.flow != nil { // each delivery spends a minute in the queue
			s.end(s.take(s.held), succeeded)
			s.fire(2)
			s.held = s.claim(1)
		}
		runBulk(s, program, 40)
		s.must(program.Sample(ctx))
	}
}

func runBulk(s *Shop, program store.Store, n int) {
	ctx := s.t.Context()
	rows, err := program.Claim(ctx, store.ClaimRequest{Relay: s.relay.ID, Receivers: []string{bulk}, Lease: queueLease, Limit: n})
	s.must(err)
	var messages []waybill.Message
	for _, row := range rows {
		messages = append(messages, row.Message)
	}
	taken, err := program.Take(ctx, waybill.TakeRequest{Worker: s.worker.ID, Messages: messages})
	s.must(err)
	var acks []store.Ack
	for _, d := range taken {
		acks = append(acks, store.Ack{Message: d.Claim(), Status: waybill.Succeeded})
	}
	_, err = program.Ack(ctx, acks)
	s.must(err)
	s.must(program.AddTally(ctx, []store.Tally{{Receiver: bulk, Succeeded: int64(len(acks))}}))
}

// separateLanes leaves the shop's receiver alone in its lane, if that is what the status advises.
func separateLanes(s *Shop) {
	text := s.Problem().Text
	if !strings.Contains(text, "its own lane") {
		s.t.Errorf("the status doesn't advise a lane:\n%s", text)
	}
	s.startProcesses()
	relay, worker, state := s.relay, s.worker, *s.relay.Queue
	relay.ID, worker.ID, relay.Queue = "host:3:cc", "host:4:dd", &state
	relay.Lanes, worker.Lanes = []string{"search"}, []string{"search"}
	relay.Receivers, worker.Receivers, state.Receivers, state.Keyed = []string{bulk}, []string{bulk}, []string{bulk}, nil
	s.running = append(s.running, &relay, &worker)
	s.at(s.offset)
	s.end(s.take(s.held), succeeded)
}
