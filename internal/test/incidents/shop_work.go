package incidents

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// How runs end.
var (
	succeeded = store.Ack{Status: waybill.Succeeded}
	refused   = store.Ack{Status: waybill.Pending, Error: "connection refused", Wait: time.Hour}
	failed    = store.Ack{Status: waybill.Failed, Error: "400 Bad Request"}
	deferred  = store.Ack{Status: waybill.Pending, Error: "deferred for 1h0m0s", Wait: time.Hour, Deferred: true}
)

// Work does what a relay and a worker do until nothing is due. Each run succeeds. A shop on its own server has no
// processes, so it does nothing.
func (s *Shop) Work() {
	s.t.Helper()
	if s.incident.ownServer != "" || len(s.held) >= slots {
		return
	}
	ctx := s.t.Context()
	if !s.Setup.outbox && slices.Contains(s.running, &s.relay) {
		schedule.NewRunner(s.program, quiet).Once(ctx)
		incoming.New(s.program, s.Lane, quiet).Once(ctx)
		s.plan()
	}
	paused, _, err := ops.Paused(ctx, s.program, s.Receiver)
	s.must(err)
	if isUndeclared := s.incident.Kind == problem.Undeclared && !slices.Contains(s.relay.Receivers, s.Receiver); paused != "" || isUndeclared {
		return
	}
	s.end(s.take(s.claimWith(store.ClaimRequest{Limit: 100, Expired: true})), succeeded)
	for s.run(succeeded) > 0 {
	}
}

// plan starts or renews the subscription, and creates its deliveries.
func (s *Shop) plan() {
	planner := subscription.New(s.program, s.Lane, quiet, clock.NewSignal())
	planner.Subscribe(s.t.Context())
	planner.Once(s.t.Context())
}

// recordMisses reports all events for the shop's receiver.
func (s *Shop) recordMisses(cause unmatched.Cause) {
	s.Exec(`DELETE FROM waybill_unmatched`)
	s.Exec(`INSERT INTO waybill_unmatched (receiver, cause, event_id, name, service, recorded_at, given_to)
		SELECT ?, ?, id, name, '', recorded_at, '' FROM waybill_event`, s.Receiver, string(cause))
}

// register records the receiver for the shop, as its relay does.
func (s *Shop) register() { registerIn(s, s.program) }

func registerIn(s *Shop, st store.Store) {
	registrar.New(st, quiet, st.Info().Registry.Receivers("")).Once(s.t.Context())
}

// fire records events or tasks with the shop's key.
func (s *Shop) fire(n int) { s.fireFor(s.Key, n) }

func (s *Shop) fireFor(key string, n int) {
	s.t.Helper()
	if s.outbox == nil {
		s.fireIn(s.program, key, n)
		return
	}
	options := []asynq.Option{asynq.Queue(s.Name)}
	if s.incident.flow != nil {
		options = append(options, waybillasynq.Key(key))
	}
	for range n {
		_, err := s.outbox.EnqueueNow(s.t.Context(), asynq.NewTask("email:send", []byte("{}")), options...)
		s.must(err)
	}
}

// fireUndeclared records events in a program that does not declare the receiver.
func (s *Shop) fireUndeclared(n int) { s.fireIn(s.open(waybill.NewRegistry("shop")), s.Key, n) }

func (s *Shop) fireIn(program store.Store, key string, n int) {
	s.t.Helper()
	for range n {
		_, err := program.FireAll(s.t.Context(), eventOf(key))
		s.must(err)
	}
}

func eventOf(key string) waybill.Event {
	payload, _ := json.Marshal(key) // a string has no error
	return waybill.Event{Name: eventName, Payload: payload}
}

// claim queues at most n due deliveries.
func (s *Shop) claim(n int) []waybill.Message {
	messages := s.claimWith(store.ClaimRequest{Limit: n})
	if len(messages) == 0 && s.incident.flow != nil { // the first claim only writes the rules
		return s.claimWith(store.ClaimRequest{Limit: n})
	}
	return messages
}

func (s *Shop) claimWith(request store.ClaimRequest) (messages []waybill.Message) {
	s.t.Helper()
	request.Relay, request.Receivers, request.Lease = s.relay.ID, []string{s.Receiver}, queueLease
	rows, err := s.program.Claim(s.t.Context(), request)
	s.must(err)
	for _, row := range rows {
		messages = append(messages, row.Message)
	}
	return messages
}

// take starts the runs of messages.
func (s *Shop) take(messages []waybill.Message) (claims []waybill.Message) {
	s.t.Helper()
	if len(messages) == 0 {
		return nil
	}
	taken, err := s.program.Take(s.t.Context(), waybill.TakeRequest{Worker: s.worker.ID, Messages: messages})
	s.must(err)
	for _, row := range taken {
		claims = append(claims, row.Claim())
	}
	return claims
}

// end ends runs, and counts them in the figures of this minute.
func (s *Shop) end(claims []waybill.Message, ack store.Ack) {
	s.t.Helper()
	if len(claims) == 0 {
		return
	}
	if ack.Error != "" && s.secret != "" {
		ack.Error += ": " + s.secret
	}
	var acks []store.Ack
	for _, claim := range claims {
		ack.Message = claim
		acks = append(acks, ack)
	}
	_, err := s.program.Ack(s.t.Context(), acks)
	s.must(err)
	switch n := int64(len(claims)); ack.Outcome() {
	case "succeeded":
		s.delivered.Add(n)
		s.count(store.Tally{Succeeded: n})
	case "failed":
		s.count(store.Tally{Failed: n})
	case "retry":
		s.count(store.Tally{Retried: n})
	}
}

func (s *Shop) count(tally store.Tally) {
	tally.Receiver = s.Receiver
	s.must(s.program.AddTally(s.t.Context(), []store.Tally{tally}))
}

// run runs the due deliveries of one claim, and returns their number.
func (s *Shop) run(ack store.Ack) int {
	claims := s.take(s.claim(100))
	s.end(claims, ack)
	return len(claims)
}

// pause pauses the receiver, or its lane if receiver is empty. A length of 0 has no end.
func (s *Shop) pause(receiver, cause string, length time.Duration) {
	request := store.PauseRequest{Lane: s.Lane, Receiver: receiver, Cause: cause, For: length, By: "ann", Reason: "a test"}
	if cause == store.Throttled { // a worker names the delivery that the destination has deferred
		request.Reason = "delivery 1: " + deferred.Error
	}
	_, err := s.program.Pause(s.t.Context(), request)
	s.must(err)
}

// fireAgo returns the beginning of an incident in which two deliveries have been waiting for a time. change can be nil.
func fireAgo(age time.Duration, change func(s *Shop)) func(*Shop) {
	return func(s *Shop) {
		s.ago(age)
		s.fire(2)
		if change != nil {
			change(s)
		}
	}
}
