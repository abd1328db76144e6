package incidents

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// failForGood makes ten deliveries fail in the last three minutes.
func failForGood(s *Shop) {
	for _, age := range []time.Duration{3 * time.Minute, time.Minute} {
		s.ago(age)
		s.fire(5)
		s.run(failed)
	}
}

// block makes the first of three deliveries of each key fail.
func (s *Shop) block(keys ...string) {
	s.ago(time.Minute)
	for _, key := range keys {
		s.fireFor(key, 3)
	}
	s.run(failed)
	s.claim(1) // finds the keys blocked
}

var _ = register([]Incident{{
	Kind: problem.Failing, Cause: "the destination is down",
	begin: func(s *Shop) {
		s.ago(3 * time.Minute)
		s.fire(5)
		s.run(refused)
	},
	Advice: []Advice{
		{Command: "retry --now", Delivers: 5},
	},
}, {
	Kind: problem.Failing, Cause: "one delivery",
	begin: func(s *Shop) {
		s.ago(8 * time.Minute)
		s.fire(1)
		soon := refused
		soon.Wait = time.Second
		for range 4 {
			s.run(soon)
			after(time.Minute)(s)
		}
		s.run(refused)
	},
	Advice: []Advice{
		{Command: "retry --now", Delivers: 1},
		{From: showFirst, Command: "retry --wait", Delivers: 1},
	},
}, {
	Kind: problem.Failing, Cause: "some deliveries",
	begin: fireAgo(15*time.Minute, func(s *Shop) {
		s.run(refused)
		s.ago(time.Minute)
		s.fire(3)
		s.run(succeeded)
	}),
	Advice: []Advice{{Command: "list --status retrying", Shows: refused.Error}, {Command: "retry --now", Delivers: 2}},
}, {
	Kind: problem.Failing, Cause: "without attempts", setups: ordinary, Leaves: problem.Failed,
	begin:  failForGood,
	Advice: []Advice{{Command: "pause"}},
}, {
	Kind: problem.Failing, Cause: "some without attempts", setups: ordinary, Leaves: problem.Failed,
	begin: func(s *Shop) {
		s.ago(4 * time.Minute)
		s.fire(12)
		claims := s.take(s.claim(12))
		s.end(claims[:4], failed)
		s.end(claims[4:], refused)
	},
	Advice: []Advice{{Command: "pause"}},
}, {
	Kind: problem.Failing, Cause: "tasks without attempts", setups: outboxes, Leaves: problem.Failed,
	begin: failForGood, repair: after(5 * time.Minute),
	Advice: []Advice{{Command: "list --status failed", Shows: failed.Error}, {Command: "retry --queue", Delivers: 10}},
}, {
	Kind: problem.Failed, Cause: "one delivery",
	begin: func(s *Shop) {
		s.fire(1)
		s.run(failed)
	},
	Advice: []Advice{{Command: "retry --", Delivers: 1}, {From: showFirst, Command: "retry --wait", Delivers: 1}},
}, {
	Kind: problem.FailureUnreceived, Cause: "a misspelled name", Leaves: problem.Failed,
	begin: func(s *Shop) {
		s.ago(2 * day)
		s.fire(2)
		claims := s.take(s.claim(2))
		s.end(claims[:1], failed)
		declared := *s.program.Info().Registry.Receiver(s.Receiver)
		declared.OnFailure = "order.faild"
		write := &record.Write{Ack: failed, Receiver: &declared}
		write.Message = claims[1]
		record.Send(s.t.Context(), s.program, []*record.Write{write})
		s.must(write.Err)
	},
	Advice: []Advice{{Command: "retry --", Delivers: 1}},
}, {
	Kind: problem.Blocked, Cause: "one key", flow: &waybill.Flow{Ordered: true},
	begin: func(s *Shop) { s.block(s.Key) },
	Advice: []Advice{
		{Command: "cancel", Delivers: 2}, {Command: "retry delivery 1", Delivers: 3},
		{From: showFirst, Command: "cancel", Delivers: 2}, {From: showFirst, Command: "retry --wait", Delivers: 3},
		{From: showSecond, Command: "cancel", Delivers: 2}, {From: showSecond, Command: "retry --wait", Delivers: 3},
		{From: "retry --wait 2", Command: "retry --wait delivery 1", Delivers: 3},
	},
}, {
	Kind: problem.Blocked, Cause: "two keys", flow: &waybill.Flow{Ordered: true},
	begin:  func(s *Shop) { s.block(s.Key, "globex") },
	Advice: []Advice{{Command: "cancel", Delivers: 4}, {Command: "retry --", Delivers: 6}},
}, {
	Kind: problem.Throttled, Cause: "with a pause",
	begin: fireAgo(6*time.Minute, func(s *Shop) {
		s.run(deferred)
		s.pause(s.Receiver, store.Throttled, time.Hour)
	}),
	Advice: []Advice{{Command: "resume", Delivers: 2}, listDeferred},
}, {
	Kind: problem.Throttled, Cause: "without a pause",
	begin: func(s *Shop) {
		s.ago(6 * time.Minute)
		s.fire(1)
		s.run(deferred)
	},
	Advice: []Advice{{Command: "retry --now", Delivers: 1}, {From: showFirst, Command: "retry --wait", Delivers: 1}, listDeferred},
}, {
	Kind: problem.Throttled, Cause: "one key", flow: &waybill.Flow{PerKey: waybill.Limit{Concurrency: 1}},
	begin: fireAgo(6*time.Minute, func(s *Shop) {
		postponed := deferred
		postponed.Postpone = time.Hour
		s.run(postponed)
		s.claim(1)
	}),
	Advice: []Advice{{Command: "retry --now", Delivers: 2}, {From: showSecond, Command: "retry --now", Delivers: 2}, listDeferred},
}, {
	Cause: "a cancelled delivery",
	begin: func(s *Shop) {
		s.fire(1)
		_, _, err := ops.Cancel(s.t.Context(), s.program, store.Filter{IDs: []int64{1}}, byAnn)
		s.must(err)
	},
	Advice: []Advice{{From: showFirst, Command: "retry --status cancelled", Delivers: 1}},
}, {
	Cause: "a delivery that has succeeded", setups: nameless,
	begin: func(s *Shop) {
		s.fire(1)
		s.run(succeeded)
	},
	Advice: []Advice{{From: "retry --wait 1", Command: "retry --wait --status succeeded", Delivers: 1}},
}, {
	Cause: "a replaced delivery", flow: &waybill.Flow{Ordered: true, Latest: true},
	begin:  fireAgo(time.Second, (*Shop).Work),
	Advice: []Advice{{From: showFirst, Command: "show delivery 2", Shows: "succeeded"}},
}})

var byAnn = ops.Action{By: "ann", Reason: "a test"}

// holdSlots starts runs that do not end in all slots. Other deliveries wait.
func holdSlots(s *Shop) {
	s.ago(3 * time.Minute)
	s.fire(slots + 2)
	s.held = s.take(s.claim(slots))
	s.worker.Running = slots
}

func endHeldRuns(s *Shop) {
	s.end(s.held, succeeded)
	s.held = nil
	redeploy(s)
}

// growBacklog fires more deliveries in each of the last minutes than one claim gets.
func growBacklog(s *Shop) {
	for minutes := 8; minutes >= 0; minutes-- {
		s.ago(time.Duration(minutes) * time.Minute)
		s.fire(4)
		s.run(succeeded)
		s.must(s.program.Sample(s.t.Context()))
	}
}

func fillSlots(s *Shop) { s.worker.Running = slots }

// fallBehind lets two deliveries wait for the busy slots, after enough runs to size the lane.
func fallBehind(s *Shop) {
	s.ago(7 * time.Minute)
	s.fire(30)
	claims := s.take(s.claim(30))
	after(time.Second)(s)
	s.end(claims, succeeded)
	fireAgo(6*time.Minute, fillSlots)(s)
}

var sizes = Advice{Command: "size --live", Shows: "slots"}

var _ = register([]Incident{{
	Kind: problem.SlotsHeld, Cause: "long runs",
	begin: holdSlots, repair: endHeldRuns,
	Advice: []Advice{{Command: "running", Shows: "NAME"}},
}, {
	Kind: problem.SlotsHeld, Cause: "with a pause",
	begin:  fireAgo(3*time.Minute, func(s *Shop) { s.pause(s.Receiver, store.SlotsHeld, time.Hour) }),
	repair: after(time.Hour),
	Advice: []Advice{{Command: "running", Shows: "slots"}, {From: showFirst, Command: "running", Shows: "slots"}},
}, {
	Kind: problem.SlotsHeld, Cause: "long runs of one key", flow: &waybill.Flow{PerKey: waybill.Limit{Concurrency: 50}},
	begin: holdSlots,
	Advice: []Advice{{Command: "limit --per-key", Delivers: slots + 2, Then: func(s *Shop) {
		endHeldRuns(s)
		runs := s.take(s.claim(slots))
		if len(runs) != 1 {
			s.t.Errorf("the key has %d runs after the command, want 1", len(runs))
		}
		s.end(runs, succeeded)
	}}},
}, {
	Kind: problem.Late, Cause: "no relay claims",
	begin: fireAgo(15*time.Minute, nil),
	Advice: []Advice{
		{Command: "list --status pending", Shows: "NAME"},
		{From: showFirst, Command: "status", Shows: "NAME"},
	},
}, {
	Kind: problem.Late, Cause: "with free slots",
	begin:  fireAgo(6*time.Minute, nil),
	Advice: []Advice{{Command: "running", Shows: "slots"}},
}, {
	Kind: problem.Late, Cause: "too few workers",
	begin: fallBehind, repair: redeploy,
	Advice: []Advice{{Command: "running", Shows: "slots"}, sizes},
}, {
	Kind: problem.Late, Cause: "workers cannot run it",
	begin: fireAgo(15*time.Minute, func(s *Shop) {
		notRun := refused
		notRun.Error = store.NotRun + "the event is of a newer release"
		s.run(notRun)
	}),
	repair: after(time.Hour),
	Advice: []Advice{
		{Command: "list --status pending", Shows: "not run"},
		{From: showFirst, Command: "processes", Shows: "host:2"},
	},
}, {
	Kind: problem.Limited, Cause: "a rate", flow: &waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: time.Minute}},
	begin: growBacklog,
	repair: func(s *Shop) {
		request := ops.LimitRequest{Receiver: s.Receiver, LimitValues: ops.LimitValues{Rate: new(1000.0), Burst: new(1000)}}
		_, err := ops.SetLimit(s.t.Context(), s.Operator, request, byAnn)
		s.must(err)
		after(time.Second)(s)
	},
	Advice: []Advice{{Command: "limit", Shows: "1/m"}, {From: "show delivery 30", Command: "limit", Shows: "1/m"}},
}, {
	Kind: problem.Limited, Cause: "the order", flow: &waybill.Flow{Ordered: true},
	begin: func(s *Shop) {
		growBacklog(s)
		s.held = s.take(s.claim(1))
		s.worker.Running = 1
	},
	repair: endHeldRuns,
	Advice: []Advice{
		{Command: "running", Shows: "NAME"},
		{From: "show delivery 30", Command: "show delivery", Shows: "running on host:2"},
	},
}, {
	Cause: "a message waits for a slot",
	begin: fireAgo(time.Second, func(s *Shop) {
		s.claim(2)
		fillSlots(s)
	}),
	Advice: []Advice{{From: showFirst, Command: "running", Shows: "slots"}},
}})

var listDeferred = Advice{Command: "list --status retrying", Shows: "deferred", ForTasks: true}
