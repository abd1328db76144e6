//go:build soak

package main

import (
	"math"
	"sync"
	"testing"
)

// The window keeps its guarantees. Without it, package sizing predicts the stale messages.
//
// The bursts run at the same time. So each has a tenth of the incident's deliveries, with runs
// that take ten times as long. `make incident ARGS=-all` runs them in full size.
func TestAllBursts(t *testing.T) {
	bursts, _, err := parse([]string{"-all", "-n", "2800", "-run", "440ms"})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup // t.Parallel allows only one test for each core
	defer running.Wait()
	for _, b := range bursts {
		for _, b.NoWindow = range []bool{true, false} {
			b := b
			running.Go(func() {
				t.Run(b.Queue+" "+b.Fault+" "+b.window(), func(t *testing.T) {
					r := mustRun(t, b)
					for _, problem := range r.problems() {
						t.Error(problem)
					}
					if r.predicted != nil && math.Abs(float64(r.stale()-*r.predicted)) > 0.1*float64(*r.predicted) {
						t.Errorf("%d stale messages, and package sizing predicts %d", r.stale(), *r.predicted)
					}
				})
			})
		}
	}
}
