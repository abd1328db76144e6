//go:build soak

package main

import (
	"math"
	"runtime"
	"sync"
	"testing"
)

// The window keeps its guarantees. Without it, package sizing predicts the stale messages.
//
// The checks assume that the workers' slots limit the speed, and not the CPU. So each core gets two bursts at a time,
// and each burst has a tenth of the incident's deliveries, with runs that take ten times as long.
// `make incident ARGS=-all` runs them in full size.
func TestAllBursts(t *testing.T) {
	bursts, _, err := parse([]string{"-all", "-n", "2800", "-run", "440ms"})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup // t.Parallel allows only one test for each core
	defer running.Wait()
	turns := make(chan struct{}, 2*runtime.GOMAXPROCS(0))
	for _, b := range bursts {
		for _, b.NoWindow = range []bool{true, false} {
			b := b
			turns <- struct{}{}
			running.Go(func() {
				defer func() { <-turns }()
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
