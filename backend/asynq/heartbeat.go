package asynq

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// leaveTimeout is short, because the server's entry also expires.
const leaveTimeout = 500 * time.Millisecond

// heartbeat shows the group as a server in Asynq's tools, and extends the leases of its tasks, until ctx ends.
func (g *group) heartbeat(ctx context.Context) {
	server := layout.NewServer(g.client, longTimeout)
	for g.beatNow.Wait(ctx, layout.BeatInterval) {
		g.warn(ctx, "extending the leases of tasks failed", server.Beat(ctx, g.served()))
		g.clean(ctx)
	}
	leaving, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	_ = server.Remove(leaving)
}

func (g *group) served() (queues []layout.Served) {
	for _, c := range g.consumers() {
		served := layout.Served{Queue: c.queue, Slots: c.slots}
		for task := range c.active.Range {
			served.Running = append(served.Running, task.(*layout.Task))
		}
		queues = append(queues, served)
	}
	return queues
}
