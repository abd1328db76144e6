package files

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// runCheck compares a column of run times with a start and an end. A name such as "duration" can also mean the time
// since a job was enqueued, or the length of a video. It takes all rows, because the first jobs may not have waited.
type runCheck struct {
	timing
	rows          float64
	named, passed float64 // the seconds of those rows, by the column and from start to end
}

func checksOf(starts, ends []*column) (all []*runCheck) {
	for _, start := range starts {
		for _, end := range ends {
			all = append(all, &runCheck{timing: timing{started: start, run: end}})
		}
	}
	return all
}

func (r *reader) checkRun(row row, named time.Duration) {
	for _, c := range r.checks {
		if passed, err := r.runOf(row, c.timing); err == nil && passed >= 0 && named >= 0 {
			c.rows, c.named, c.passed = c.rows+1, c.named+named.Seconds(), c.passed+passed.Seconds()
		}
	}
}

// agrees allows for a quarter, for the queue's own work around a run, and for rounded times. Whole seconds average out,
// but whole minutes don't if cron starts the jobs.
func (c *runCheck) agrees() bool {
	leeway := 0.05 * c.rows
	switch {
	case c.run.isRoundedTo(time.Minute):
		leeway += 60 * c.rows
	case c.run.isRoundedTo(time.Second):
		leeway += 2 * math.Sqrt(c.rows)
	}
	return math.Abs(c.named-c.passed) <= min(c.named, c.passed)/4+leeway
}

// contradiction returns an error unless some start and end agree with the run times.
func (r *reader) contradiction() error {
	checks := where(r.checks, func(c *runCheck) bool { return c.rows > 0 })
	if len(checks) == 0 || slices.ContainsFunc(checks, (*runCheck).agrees) {
		return nil
	}
	c := checks[0]
	average := func(seconds float64) string { return short(time.Duration(seconds / c.rows * float64(time.Second))) }
	return fmt.Errorf("runs take %s on average according to %s, but %s from %s to %s: pass --run-column %d,%d to use "+
		"the start and the end, or --run-column %d to use that column", average(c.named), r.run.title(), average(c.passed),
		c.started.label(), c.run.label(), c.started.index+1, c.run.index+1, r.run.index+1)
}
