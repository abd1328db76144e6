//go:build system || soak

package behaviour

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
)

type scenario struct {
	name              string // trouble/options
	troubled, healthy Options
	drain             time.Duration
	maxConns          int
	quarantine        bool
	newServer         bool
	play              func(*side)
	soakOnly          bool
	hooks             bool // the program reports the calls of the worker's hooks
}

type specialCase struct {
	always, inSoak string // names of places
	scenario
}

// specialCases are the scenarios that aren't combinations of ordinary options and trouble. The longest come first,
// because they start in this order.
var specialCases = []specialCase{
	{"", "sqlite postgres mysql", scenario{
		name: "endless-hang/short-lease", play: endlessHang, troubled: Options{Timeout: 2 * time.Second, Lease: 3 * pause},
	}},
	{"postgres", "sqlite mysql", scenario{name: "crash-loop/defaults", play: crashLoop}},
	{"postgres", "sqlite mysql", scenario{
		name: "late-success/one-attempt", play: lateSuccess, troubled: Options{Timeout: 2 * time.Second, MaxAttempts: 1},
	}},
	{"", "postgres sqlite mysql", scenario{
		name: "late-success/short-timeout", play: lateSuccess, troubled: Options{Timeout: 2 * time.Second},
	}},
	{"sqlite", "postgres mysql", scenario{
		name: "success-after-lease/short-lease", play: successAfterLease, troubled: Options{Lease: 2 * pause},
	}},
	{"mysql", "", scenario{
		name: "backlog/max-conns", play: backlog, troubled: Options{OnTx: true}, healthy: Options{OnTx: true}, maxConns: 8,
	}},
	{"mysql", "postgres sqlite", scenario{name: "hang-after-stop/defaults", play: hangAfterStop, drain: time.Second}},
	{"postgres", "mysql", scenario{
		name: "success-after-stop/on-tx", play: successAfterStop, troubled: Options{OnTx: true}, drain: time.Second,
	}},
	{"mysql", "postgres", scenario{
		name: "backlog/on-tx", play: backlog, troubled: Options{OnTx: true}, healthy: Options{OnTx: true},
	}},
	{"sqlite", "postgres mysql outbox", scenario{name: "backlog/defaults", play: backlog}},
	{"postgres", "sqlite mysql", scenario{name: "mixed-lanes/idle-order", play: mixedLanes, troubled: Options{IdleOrder: true}}},
	{"postgres", "outbox", scenario{name: "busy-pool/one-attempt", play: busyPool, troubled: Options{MaxAttempts: 1}}},
	{"sqlite", "postgres mysql outbox", scenario{
		name: "success-after-stop/one-attempt", play: successAfterStop, troubled: Options{MaxAttempts: 1}, drain: time.Second,
	}},
	{"sqlite", "postgres mysql", scenario{name: "missing-members/defaults", play: missingMembers}},
	{"outbox", "postgres mysql sqlite", scenario{
		name: "spent-rate/rate", play: spentRate, troubled: Options{Limit: waybill.Limit{Rate: 3, Per: time.Hour, Burst: 3}},
	}},
}

// scenariosOf returns all scenarios of a place, including those of the soak.
func scenariosOf(place string) (all []scenario) {
	for i, c := range slices.Concat(specialCases, resultCases) {
		c.hooks = i >= len(specialCases)
		c.soakOnly = slices.Contains(strings.Fields(c.inSoak), place)
		if c.soakOnly || slices.Contains(strings.Fields(c.always), place) {
			all = append(all, c.scenario)
		}
	}
	return append(all, combinations(slices.Index(places, place))...)
}

// endlessHang has a job whose runs never return, so each of them keeps a slot. It ends after the fifth start, or
// after two minutes without one. Seeing all 20 attempts would take far too long.
func endlessHang(s *side) {
	s.fire(Job{Name: "hanging", Does: Ignore, Always: true})
	for run := 1; run <= 5; run++ {
		if !s.allow(4*patience, s.reported(run, Blocked)) {
			break
		}
	}
	s.checkHealthy()
}

// crashLoop kills the worker three times during harmless jobs, and leaves it to Waybill to notice the first two kills.
// It doesn't let the jobs finish, because that takes minutes if they run one at a time.
func crashLoop(s *side) {
	const jobs = 6
	s.fire(times(jobs, Job{Name: "harmless", Does: Wait})...)
	s.awaitReports(jobs, Blocked)
	for range 2 {
		s.watch(pause) // a kill is only noticed if the process has sent a heartbeat
		s.restart()
		s.allow(2*patience, s.reported(jobs, Blocked))
	}
	s.restart(EndLeases)
	s.awaitReports(1, Blocked)
	s.checkHealthy()
	s.allow(patience, s.reported(jobs, Blocked))
}

// lateSuccess has a run that succeeds over a minute after its timeout, but well within its lease.
func lateSuccess(s *side) {
	job := s.fire(Job{Name: "slow", Does: Ignore})
	s.awaitReports(1, ContextEnded)
	s.checkHealthy()
	s.watch(time.Minute + 2*pause)
	s.do(Open)
	s.awaitFinished(job)
}

// successAfterLease has a run that succeeds soon after its first lease would have ended.
func successAfterLease(s *side) {
	job := s.fire(Job{Name: "slow", Does: Ignore})
	s.awaitReports(1, ContextEnded)
	s.allow(patience, s.finished(job))
	s.do(Open)
	s.awaitFinished(job)
}

// hangAfterStop has a run that is still going when the program exits.
func hangAfterStop(s *side) {
	job := s.fire(Job{Name: "hanging", Does: Ignore})
	s.awaitReports(1, Blocked)
	s.do(Stop)
	s.awaitReports(1, Stopped)
	s.restart(Open)
	s.allow(patience+pause, s.finished(job))
}

// backlog has more long jobs than the worker has slots.
func backlog(s *side) {
	jobs := s.fire(times(12, Job{Name: "report", Does: Wait})...)
	s.awaitReports(1, Blocked)
	s.watch(patience)
	jobs = append(jobs, s.checkHealthy()...)
	s.do(Open)
	s.awaitFinished(jobs)
}

// mixedLanes has a backlog in a lane that fetches ahead, and then another in one that doesn't. With equal parts of the
// slots, about two mails start for each export, and with only the spare slot, one for every four. The lengths vary,
// because slots that become free together are shared by chance.
func mixedLanes(s *side) {
	const watched = 32
	var exports []Job
	for i := range 100 {
		exports = append(exports, Job{Name: "export", Does: Sleep, For: time.Duration(1500+i*370%1000) * time.Millisecond})
	}
	jobs := s.fire(exports...)
	s.awaitReports(8, Started)
	jobs = append(jobs, s.fire(times(100, Job{Name: "mail", Receiver: healthy, Does: Sleep, For: time.Second})...)...)
	before := s.startsOf(troubled)
	s.await("more exports start", func() bool { return s.startsOf(troubled) >= before+watched })
	s.note("the other lane got its part", s.startsOf(healthy) >= watched*3/4)
	s.do(Open)
	s.awaitFinished(jobs)
}

// busyPool has jobs that don't use the pool, while an import keeps it busy.
func busyPool(s *side) {
	s.checkHealthy() // Waybill has finished its startup, for which it may need the pool
	s.do(CrowdPool)
	s.checkHealthy() // and has noticed that the pool is busy
	jobs := s.fire(times(3, Job{Name: "code"})...)
	s.note("the jobs finished while the pool was busy", s.allow(patience, s.finished(jobs)))
	s.do(Open)
	s.awaitFinished(jobs)
}

// successAfterStop has a run that succeeds after Run has returned, while the program is still shutting down.
func successAfterStop(s *side) {
	job := s.fire(Job{Name: "slow", Does: Ignore})
	s.awaitReports(1, Blocked)
	s.do(Stop)
	s.awaitReports(1, Stopped)
	// The success must not race with what the stop has begun. But a transaction is rolled back 10 seconds after the stop,
	// so there the time has to be left for a pause of the machine.
	if !s.options.OnTx {
		s.watch(pause)
	}
	s.do(Open)
	s.allow(patience, s.finished(job))
	s.restart(Open, EndLeases)
	s.checkHealthy()
	s.awaitFinished(job)
}

func missingMembers(s *side) {
	s.awaitFinished(s.fire(Job{Name: "earlier"}))
	for member, accepted := range s.do(StartBatches).Accepted {
		s.note("a batch accepts "+member, accepted)
	}
}

// spentRate has more jobs than the rate allows during the test, which turns the rate into a count.
func spentRate(s *side) {
	burst := s.options.Limit.Burst
	jobs := s.fire(times(burst+2, Job{Name: "limited"})...)
	s.await("the first burst finishes", func() bool { return s.countFinished(jobs) >= burst })
	s.checkHealthy()
	s.watch(glance)
}
