package asynq

import (
	"maps"
	"testing"
	"time"

	"github.com/hibiken/asynq"
)

func TestLanesLeaveTheServersOwnSettings(t *testing.T) {
	t.Parallel()
	type queues = map[string]int
	for _, c := range []struct{ own, want queues }{
		{nil, queues{"default": 1, "lane": 1}},
		{queues{"off": 0}, queues{"default": 1, "lane": 1}},
		{queues{"critical": 6, "low": 1}, queues{"critical": 6, "low": 1, "lane": 1}},
		{queues{"low": 1, "lane": 3}, queues{"low": 1, "lane": 3}},
	} {
		got := withLanes(asynq.Config{Queues: c.own, TaskCheckInterval: time.Minute}, []string{"lane"})
		if !maps.Equal(got.Queues, c.want) || got.TaskCheckInterval != time.Minute {
			t.Errorf("%v: got %v and a poll of %s, want %v and a minute", c.own, got.Queues, got.TaskCheckInterval, c.want)
		}
	}
}
