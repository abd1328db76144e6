//go:build system || soak

package behaviour

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// The scenarios in this file are about what a receiver can return, calls with many events, expiry and quarantine.

const (
	// briefly and forLong are the waits that jobs ask for. The second one outlasts the test.
	briefly, forLong = time.Second, time.Hour
	// expiresAfter leaves a job enough time for its first start.
	expiresAfter = patience
)

// resultCases are the special cases about what a receiver returns and what becomes of its job. They run with the
// worker's hooks.
var resultCases = []specialCase{
	{"sqlite", "postgres mysql", scenario{
		name: "crashing-jobs/quarantine", play: crashingJobs, quarantine: true,
	}},
	{"postgres", "mysql sqlite", scenario{
		name: "expiry/order", play: expiry, troubled: Options{ExpiresAfter: expiresAfter, Ordered: true},
	}},
	{"mysql", "postgres sqlite", scenario{
		name: "expiry/many", play: expiry, troubled: Options{ExpiresAfter: expiresAfter, MaxEvents: 8, Keyed: true},
	}},
	{"sqlite", "postgres mysql", scenario{name: "rate-limit/many", play: rateLimit, troubled: Options{
		MaxEvents: 32, Quota: Quota{Calls: 3, RefusesFor: pause},
		Backoff: waybill.Backoff{Base: pause * 3 / 2}, // outlasts the refusals, whatever its jitter
	}}},
	{"sqlite", "postgres mysql", scenario{name: "long-defer/defaults", play: longDefer}},
	{"mysql", "postgres sqlite", scenario{name: "long-defer/keys", play: longDefer, troubled: Options{Keyed: true}}},
	{"postgres", "mysql sqlite", scenario{
		name: "endless-waits/give-up", play: endlessWaits, troubled: Options{MaxAttempts: 2, GiveUpAfter: time.Millisecond},
	}},
	{"sqlite", "postgres mysql outbox", scenario{name: "each-result/one-attempt", play: eachResult, troubled: Options{MaxAttempts: 1}}},
	{"postgres", "mysql sqlite", scenario{name: "each-result/on-tx", play: eachResult, troubled: Options{OnTx: true}}},
	{"", "postgres mysql sqlite", scenario{name: "each-result/order", play: eachResult, troubled: Options{Ordered: true}}},
	{"outbox", "", scenario{name: "each-result/new-server", play: eachResult, newServer: true}},
	{"outbox", "", scenario{name: "forced-stop/new-server", play: forcedStop, drain: time.Second, newServer: true}},
	{"", "outbox", scenario{name: "clean-stop/new-server", play: cleanStop, drain: time.Minute, newServer: true}},
	{"", "outbox", scenario{name: "kills/new-server", play: kills, newServer: true}},
	{"sqlite", "postgres mysql", scenario{
		name: "bad-event/many", play: badEvent, troubled: Options{MaxEvents: 8, MaxAttempts: 1},
	}},
	{"mysql", "postgres sqlite", scenario{
		name: "bad-event/many-order", play: badEvent, troubled: Options{MaxEvents: 8, MaxAttempts: 1, Ordered: true},
	}},
	{"postgres", "mysql sqlite", scenario{
		name: "except/many", play: except, troubled: Options{MaxEvents: 8, Except: true},
	}},
	{"sqlite", "postgres mysql", scenario{
		name: "except/many-order", play: exceptInOrder, troubled: Options{MaxEvents: 8, Except: true, Ordered: true},
	}},
	{"mysql", "postgres sqlite", scenario{name: "waiting-calls/many", play: waitingCalls, troubled: Options{MaxEvents: 8, Keyed: true}}},
	{"postgres", "mysql sqlite", scenario{name: "killed-call/many", play: killedCall, troubled: Options{MaxEvents: 8}}},
	{"", "postgres mysql sqlite", scenario{name: "stopped-call/many", play: stoppedCall, troubled: Options{MaxEvents: 8}, drain: time.Second}},
}

// eachResult has a job for everything that a receiver can return.
func eachResult(s *side) {
	waiting := s.fire(
		Job{Name: "snoozed for long", Key: "a", Does: Snooze, For: forLong},
		Job{Name: "retried much later", Key: "b", Does: Retry, For: forLong},
	)
	s.awaitRecorded(waiting)
	if s.config.Redis != "" { // in the Outbox, Asynq's RetryDelayFunc decides when a task is retried
		s.awaitFinished(waiting[1:])
	}
	s.awaitFinished(s.fire(
		Job{Name: "snoozed", Key: "c", Does: Snooze, For: briefly},
		Job{Name: "next", Key: "c"},
		Job{Name: "down", Key: "d", Does: Down},
		Job{Name: "also down", Key: "e", Does: Down},
		Job{Name: "deferred", Key: "f", Does: Defer, For: briefly},
		Job{Name: "retried", Key: "g", Does: Retry, For: briefly},
		Job{Name: "flaky", Key: "h", Does: Fail},
		Job{Name: "panicking", Key: "i", Does: Panic},
		Job{Name: "rejected", Key: "j", Does: Reject},
		Job{Name: "cancelled", Key: "k", Does: Cancel},
	))
	s.noteDetails()
}

// endlessWaits has jobs that keep asking to wait after GiveUpAfter has passed.
func endlessWaits(s *side) {
	s.awaitFinished(s.fire(
		Job{Name: "snoozed", Does: Snooze, For: briefly, Always: true},
		Job{Name: "deferred", Does: Defer, For: briefly, Always: true},
		Job{Name: "down", Does: Down, Always: true},
	))
	s.noteDetails()
}

// longDefer has a job that pauses its key, or the whole receiver if that doesn't have keys.
func longDefer(s *side) {
	s.awaitRecorded(s.fire(Job{Name: "deferred", Key: "a", Does: Defer, For: forLong}))
	s.watch(pause) // the pause is written after the outcome, and the relay has to notice it
	jobs := s.fire(Job{Name: "next", Key: "a"}, Job{Name: "other", Key: "b"})
	if s.options.Keyed {
		s.awaitFinished(jobs[1:])
	}
	s.checkHealthy()
	s.watch(glance)
	s.noteDetails()
}

// expiry has jobs whose time is up while they run, wait for a key, wait for a retry, or are about to start.
func expiry(s *side) {
	s.checkHealthy() // the startup must not use up the jobs' time
	jobs := s.fire(
		Job{Name: "slow", Key: "a", Does: Wait},
		Job{Name: "stalled", Key: "b", Does: Stall},
		Job{Name: "behind stalled", Key: "b"},
		Job{Name: "snoozed", Key: "c", Does: Snooze, For: forLong},
		Job{Name: "behind snoozed", Key: "c"},
	)
	s.awaitReports(2, Blocked)
	jobs = append(jobs, s.fire(Job{Name: "behind slow", Key: "a"})...)
	s.watch(expiresAfter + glance)
	s.do(Open)
	s.awaitFinished(jobs)
	s.awaitFinished(s.fire(Job{Name: "fresh", Key: "a"}))
	s.noteDetails()
}

// badEvent has more events than fit into a call, and one of them fails every call that it is in.
func badEvent(s *side) {
	jobs := named("1 2 3 4 5 bad 7 8 9 10")
	jobs[5].Does, jobs[5].Always = Fail, true
	events := s.fire(jobs...)
	if s.options.Ordered {
		events = events[:6] // the failure blocks the key
	}
	s.awaitFinished(events)
	s.watch(glance)
	s.noteDetails()
}

// rateLimit has a backlog that would fit into two of its destination's quotas, and gives it three. That is enough if each
// refusal is followed by the declared backoff, but not if the calls keep getting smaller in the meantime.
func rateLimit(s *side) {
	quota := s.options.Quota.Calls
	jobs := s.fire(times(2*quota*s.options.MaxEvents, Job{Name: "bulk"})...)
	for _, event := range jobs[1:] {
		delete(s.jobs, event) // chance decides how often each of them is refused, so only the totals are facts
	}
	s.await("the jobs finish or use three quotas", func() bool { return s.count(Admitted) >= 3*quota || s.finished(jobs)() })
	calls, delivered := min(s.count(Admitted), 3*quota), 0
	for _, r := range s.reports[Admitted][:calls] {
		delivered += len(r.Run.Call)
	}
	s.t.Logf("%d calls delivered %d of %d jobs, and %d were refused", calls, delivered, len(jobs), s.count(Refused))
	s.note("three quotas cleared the backlog", delivered == len(jobs))
}

// except has one call in which each event ends differently.
func except(s *side) {
	jobs := s.fire(
		Job{Name: "retried much later", Does: Retry, For: forLong},
		Job{Name: "snoozed for long", Does: Snooze, For: forLong},
		Job{Name: "good"},
		Job{Name: "flaky", Does: Fail},
		Job{Name: "rejected", Does: Reject, Always: true},
		Job{Name: "cancelled", Does: Cancel},
		Job{Name: "last"},
	)
	s.awaitFinished(jobs[2:])
	s.noteDetails()
}

// exceptInOrder has a failure in the middle of one key's call, and at the start of another's.
func exceptInOrder(s *side) {
	s.awaitFinished(s.fire(
		Job{Name: "good", Key: "a"},
		Job{Name: "flaky", Key: "a", Does: Fail},
		Job{Name: "behind flaky", Key: "a"},
		Job{Name: "first", Key: "b", Does: Fail},
		Job{Name: "behind first", Key: "b"},
	))
	s.noteDetails()
}

// waitingCalls has whole calls that ask to wait. The one that meets an outage gets no details, because chance decides
// how its events are woken, and so which of them share their next call.
func waitingCalls(s *side) {
	s.awaitRecorded(s.fire(
		Job{Name: "snoozed", Key: "a", Does: Snooze, For: forLong},
		Job{Name: "beside snoozed", Key: "a"},
		Job{Name: "beside deferred", Key: "b"},
		Job{Name: "deferred", Key: "b", Does: Defer, For: forLong},
	))
	down := s.fire(Job{Name: "down", Key: "c", Does: Down}, Job{Name: "beside down", Key: "c"})
	s.awaitFinished(down)
	s.noteDetails(down...)
}

// killedCall loses a call twice, which is when Waybill begins to suspect its events.
func killedCall(s *side) {
	jobs := s.fire(Job{Name: "first", Does: Wait}, Job{Name: "second"}, Job{Name: "third"})
	s.awaitReports(1, Blocked)
	s.restart(EndLeases)
	s.awaitReports(1, Blocked)
	s.restart(Open, EndLeases)
	s.awaitFinished(jobs)
	s.noteDetails()
}

// stoppedCall is forcedStop with one call.
func stoppedCall(s *side) {
	jobs := s.fire(Job{Name: "first", Does: Wait}, Job{Name: "second"}, Job{Name: "third"})
	s.awaitReports(1, Blocked)
	s.do(Stop)
	s.awaitReports(1, Stopped)
	s.restart(Open, EndLeases)
	s.awaitFinished(jobs)
}

// crashingJobs has a receiver that crashes each new worker until it is quarantined, and then deploys another build. A
// crash only counts if the worker could write its heartbeat in time, so the exact number of crashes isn't a fact.
func crashingJobs(s *side) {
	s.do(Stop) // this process only gives the commands, because the others can exit at any moment
	s.awaitReports(1, Stopped)
	isHeld := func() bool {
		return slices.ContainsFunc(s.do(Inspect).Pauses, func(p store.Pause) bool { return p.Cause == store.Quarantined })
	}
	crashes := 0
	for ; crashes < 12 && s.facts[stuck] == ""; crashes++ {
		worker := startProgram(s.t, s.path, s.config)
		worker.send(Deliver)
		s.watch(glance) // without a first heartbeat, nobody would notice its death
		s.do(Fire, Job{Receiver: troubled, Does: Crash})
		s.await("the worker crashes or holds the receiver", func() bool { return !worker.Running() || isHeld() })
		worker.Kill()
		s.t.Logf("log of crashing process %d:\n%s", crashes+1, worker.Log())
		if isHeld() {
			break
		}
	}
	s.note("there were at least three crashes", crashes >= 3)

	s.restart(Open)
	held := s.fire(Job{Name: "held"})
	s.checkHealthy()
	s.watch(glance)
	s.note("the same build keeps the quarantine", isHeld() && !s.finished(held)())

	s.config.Receivers[troubled] = Options{MaxAttempts: 7} // other options make it another build
	s.restart(Open, EndLeases)
	s.awaitFinished(held)
}

// named returns jobs that succeed, and have the same key.
func named(names string) (jobs []Job) {
	for name := range strings.FieldsSeq(names) {
		jobs = append(jobs, Job{Name: name, Key: "a"})
	}
	return jobs
}
