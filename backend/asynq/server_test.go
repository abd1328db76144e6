package asynq

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hibiken/asynq"
)

func TestLanesLeaveTheServersOwnSettings(t *testing.T) {
	t.Parallel()
	type queues = map[string]int
	for _, c := range []struct {
		own  queues
		want []queues
	}{
		{nil, []queues{{"lane": 1}, nil}},
		{queues{"off": 0}, []queues{{"lane": 1}, nil}},
		{queues{"critical": 6, "low": 1}, []queues{{"lane": 1}, {"critical": 6, "low": 1}}},
		{queues{"low": 1, "lane": 3}, []queues{{"lane": 3}, {"low": 1}}},
		{queues{"lane": 3}, []queues{{"lane": 3}}},
	} {
		got := split(asynq.Config{Queues: c.own, Concurrency: 1, StrictPriority: true}, []string{"lane"}, 5)
		if !slices.EqualFunc(got, c.want, func(got asynq.Config, want queues) bool { return maps.Equal(got.Queues, want) }) {
			t.Errorf("%v: got %+v, want the queues %v", c.own, got, c.want)
		}
		if lanes := got[0]; lanes.Concurrency != 5 || lanes.StrictPriority || lanes.TaskCheckInterval != 20*time.Millisecond {
			t.Errorf("%v: the lanes have %+v", c.own, lanes)
		}
		for _, own := range got[1:] {
			if own.Concurrency != 1 || !own.StrictPriority || own.TaskCheckInterval != 0 {
				t.Errorf("%v: the program's own server has %+v", c.own, own)
			}
		}
	}
}
