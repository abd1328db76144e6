package load

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill/bench/internal/system"
	"github.com/waybill-go/waybill/internal/connect/wire"
)

const (
	// settling is the time between startup and the first job. A relay keeps its first count of the slots for 5 s.
	settling = 6 * time.Second
	// overtime is how much longer than calculated a run waits for its last job to start.
	overtime = 25 * time.Second
)

// Contender is Waybill on a queue, or that queue's own library.
type Contender struct {
	Queue Queue
	Plain bool
}

// trial is a run of a scenario.
type trial struct {
	Scenario
	opened, measured *countdown

	mu             sync.Mutex
	added, started []time.Time // by job
	messages       int
}

// Waits measures the time from adding each job of a scenario to the start of its run.
func (l Load) Waits(ctx context.Context, s Scenario, c Contender) (Sample, error) {
	calculated := s.Calculated()
	lastWait := overtime + time.Duration(max(calculated[BusyP99], calculated[OthersP99]))*time.Millisecond
	l.Length = s.jobs[len(s.jobs)-1].at + lastWait
	s.RelayInEach = s.RelayInEach || c.Queue == Local
	return l.measure(ctx, func(ctx context.Context, r *run) (sample Sample, err error) {
		m := member{Contender: c, Scenario: s, Namespace: r.env.Name, Database: r.database}
		if m.URL, err = r.urlOf(ctx, c.Queue); err != nil {
			return nil, err
		}
		if _, err := wire.MigrateQueue(ctx, m.queueOptions()); err != nil {
			return nil, err
		}
		add, err := m.producer(ctx, &r.env)
		if err != nil {
			return nil, err
		}
		t := &trial{Scenario: s, added: make([]time.Time, len(s.jobs)), started: make([]time.Time, len(s.jobs))}
		var members []func(context.Context) error
		for range s.Workers {
			members = append(members, t.runner(m))
		}
		if !c.Plain && !s.RelayInEach {
			m.OnlyRelays = true
			members = append(members, t.runner(m))
		}
		t.opened, t.measured = newCountdown(len(members)), newCountdown(t.unstarted())
		err = during(ctx, system.Together(members...), func(ctx context.Context) error {
			if err := t.play(ctx, add, lastWait); err != nil {
				return err
			}
			sample = t.result() // before the stop, which frees the slots of hanging jobs
			return nil
		})
		return sample, err
	})
}

func (t *trial) runner(m member) func(context.Context) error {
	return func(ctx context.Context) error {
		if t.Processes {
			return replica{Member: &m}.run(ctx, t.hear)
		}
		return m.serve(ctx, t.hear)
	}
}

func (t *trial) hear(line string) {
	word, number, _ := strings.Cut(line, " ")
	n, _ := strconv.Atoi(number) // saysOpen has none
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case word == saysOpen:
		t.opened.count()
	case word == saysSent:
		t.messages += n
	case word == saysJob && t.started[n].IsZero():
		if t.started[n] = time.Now(); t.jobs[n].figure != "" {
			t.measured.count()
		}
	}
}

// play adds each job at its time, together with any others that are due.
func (t *trial) play(ctx context.Context, add adder, lastWait time.Duration) error {
	if err := t.opened.wait(ctx); err != nil {
		return err
	}
	began := time.Now().Add(settling)
	for rest := t.jobs; len(rest) > 0; {
		sleep(ctx, rest[0].at-time.Since(began))
		due := 1
		for due < len(rest) && rest[due].at <= time.Since(began) {
			due++
		}
		if err := add(ctx, rest[:due]); err != nil {
			return err
		}
		for _, j := range rest[:due] {
			t.added[j.N] = time.Now()
		}
		rest = rest[due:]
	}
	select {
	case <-t.measured.done:
		sleep(ctx, 200*time.Millisecond) // a job can start before its relay has reported the message
	case <-time.After(lastWait):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

func (t *trial) unstarted() (n int) {
	for _, j := range t.jobs {
		if j.figure != "" && t.started[j.N].IsZero() {
			n++
		}
	}
	return n
}

// result counts a job that hasn't started with the time that it has waited so far.
func (t *trial) result() Sample {
	t.mu.Lock()
	defer t.mu.Unlock()
	sample := t.longWaits(func(j sleeper) time.Duration { return cmp.Or(t.started[j.N], time.Now()).Sub(t.added[j.N]) })
	sample[Unstarted] = float64(t.unstarted())
	if t.messages > 0 { // only relays report them
		sample[Messages] = float64(t.messages) / float64(len(t.jobs))
	}
	return sample
}
