//go:build system || soak

package main

import (
	"testing"
	"time"
)

func TestGoals(t *testing.T) {
	for r, missed := range map[result]bool{
		{Value: 95, Base: 100, AtLeast: 0.95}: false,
		{Value: 94, Base: 100, AtLeast: 0.95}: true,
		{Value: 3, Base: 1, AtMost: 3}:        false,
		{Value: 4, Base: 1, AtMost: 3}:        true,
		{Value: 4, Base: 0, AtMost: 3}:        true,
		{Value: 4, Base: 1}:                   false,
	} {
		if got := r.judged("").Missed; got != missed {
			t.Errorf("%+v: missed is %t", r, got)
		}
	}
}

// A quiet time before a burst must not hide the burst.
func TestMostAboveTheRate(t *testing.T) {
	var runs []run
	for _, second := range []int64{0, 100, 100, 100, 101, 101, 200} {
		runs = append(runs, run{start: time.Unix(second, 0)})
	}
	if got := mostAbove(1, runs); got != 4 {
		t.Errorf("got %g starts above the rate, want 4", got)
	}
}
