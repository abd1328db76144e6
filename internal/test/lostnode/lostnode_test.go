//go:build soak

package lostnode

import (
	"cmp"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
)

const (
	defaultLease = 80 * time.Second
	longLease    = 5 * time.Minute
	slack        = 5 * time.Second // from the end of a lease to the next run
	extension    = 5 * time.Second // how often a worker extends the default lease

	// backlog is more than both nodes have slots, so a node can also have jobs that are waiting for one.
	backlog = 30
)

// The last two kinds of trouble only affect connections to the database. The queue stays reachable, unless it is River.
const (
	killed  = "killed"
	frozen  = "frozen"
	silent  = "silent"
	refused = "refused"
)

var queues = []string{"rabbitmq", "river", "asynq", "local"}

func TestJobsOfALostNodeRestart(t *testing.T) {
	troubles := []string{killed, frozen, silent, refused}
	var all []scenario
	for i, queue := range queues {
		for _, trouble := range troubles {
			all = append(all, scenario{trouble: trouble, queue: queue})
		}
		all = append(all,
			scenario{trouble: frozen, queue: queue, step: claimed},
			scenario{trouble: frozen, queue: queue, step: fetched},
			scenario{trouble: troubles[i], queue: queue, command: true},
			scenario{trouble: troubles[i], queue: queue, lease: longLease, command: i == 0},
		)
	}
	runAll(t, all, (*testBundle).loseNode)
}

func TestAMinuteWithoutTheDatabaseHarmsNoRun(t *testing.T) {
	all := []scenario{{trouble: silent, queue: "asynq", lease: longLease}, {trouble: refused, queue: "asynq", command: true}}
	for _, queue := range queues {
		all = append(all, scenario{trouble: silent, queue: queue}, scenario{trouble: refused, queue: queue})
	}
	runAll(t, all, (*testBundle).loseDatabase)
}

func runAll(t *testing.T, all []scenario, test func(*testBundle)) {
	t.Parallel()
	for _, s := range all {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			test(setup(t, s))
		})
	}
}

func (b *testBundle) loseNode() {
	victim, jobs := b.occupy()
	comeBack := b.strike(b.nodes[victim])
	lost := time.Now()
	b.holdOnly(func(r run) bool { return r.node == victim })
	b.awaitAnswers(jobs)
	b.checkRestarts(victim, lost)

	// A node that comes back must cancel its old runs by itself, and must not start the jobs that it still has.
	comeBack()
	b.holdOnly(func(r run) bool { return r.N > 0 })
	time.Sleep(15 * time.Second)
	if left := b.find(isRunning); len(left) > 0 {
		b.Fatalf("%d runs are going on although their jobs have finished, such as %+v", len(left), left[0])
	}
	b.awaitSuccesses(jobs)
	runs := b.find(anyRun)
	for i, r := range runs {
		if b.trouble == frozen && r.node == victim && r.began.Before(lost) {
			runs[i].ended = lost // its request stayed open, but it couldn't do anything
		}
	}
	audit(b.T, runs)
}

// occupy returns a node at the worst moment to lose it.
func (b *testBundle) occupy() (victim string, jobs int) {
	if b.step != "" {
		jobs = b.fire(0) // the other node gets no message, which could reveal that one is missing
		poll.Until(b.T, "a node to reach the step", func() bool { return b.stoppedNode() != "" })
		return b.stoppedNode(), jobs
	}
	jobs = b.fire(backlog)
	first := b.first(isPosting)
	time.Sleep(time.Until(first.began.Add(extension + 300*time.Millisecond))) // nearly the whole lease is left
	return first.node, jobs
}

func (b *testBundle) strike(n node) (comeBack func()) {
	switch b.trouble {
	case killed:
		n.Kill()
	case frozen:
		return n.Freeze()
	case silent:
		n.link.Hold()
	case refused:
		n.link.Cut()
	}
	return n.link.Restore
}

func (b *testBundle) checkRestarts(victim string, lost time.Time) {
	lease := cmp.Or(b.lease, defaultLease)
	interrupted := map[job]time.Time{}
	var running, waiting time.Duration
	for _, r := range b.find(anyRun) {
		switch began, again := interrupted[r.job]; {
		case r.node == victim:
			interrupted[r.job] = r.began
		case again:
			running = r.began.Sub(lost)
			if after := r.began.Sub(began); after < lease-slack {
				b.Errorf("%v started again after only %s, although its node could have been alive", r.job, after)
			}
		case !isPosting(r) || r.N == 1: // later postings have to wait for the first
			waiting = r.began.Sub(lost)
		}
	}
	b.Logf("%d interrupted jobs restarted within %.1f s, and the others started within %.1f s",
		len(interrupted), running.Seconds(), waiting.Seconds())
	if max(running, waiting) > lease+slack {
		b.Errorf("all jobs should have started within %s", lease+slack)
	}
}

// loseDatabase lets some runs finish during the outage. The others take longer than the default lease.
func (b *testBundle) loseDatabase() {
	jobs := b.fire(backlog)
	first := b.first(anyRun)
	time.Sleep(time.Until(first.began.Add(extension - 300*time.Millisecond))) // the least of the lease is left
	restore := b.strike(node{link: b.uplink})
	time.Sleep(10 * time.Second)
	b.holdOnly(func(r run) bool { return r.N%2 == 1 })
	time.Sleep(50 * time.Second)
	restore()
	time.Sleep(45 * time.Second)
	b.holdOnly(noRun)
	b.awaitAnswers(jobs)
	b.awaitSuccesses(jobs)
	for _, r := range b.find(func(r run) bool { return !r.answered }) {
		b.Errorf("%v was cancelled after %s", r.job, r.ended.Sub(r.began))
	}
	audit(b.T, b.find(anyRun))
}
