package suite

import (
	"cmp"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

func (c *config) poolerCases() []benchCase {
	return []benchCase{
		c.loneJobs("pooler-pgbouncer", "behind PgBouncer in transaction mode", true),
		c.loneJobs("pooler-direct", "without a pooler", false),
	}
}

func (c *config) loneJobs(name, where string, pooled bool) benchCase {
	l := c.load(0, appSlots)
	l.Replicas, l.Pooled, l.Length, l.Delay = 3, pooled, c.pooler, cmp.Or(l.Delay, time.Millisecond)
	rabbit := system.RabbitOutbox
	rabbit.Name += "-rabbitmq" // both Outboxes have the same name
	b := benchCase{
		name: name, title: fmt.Sprintf("from commit to start, %d replicas %s, answers %s late", l.Replicas, where, l.Delay),
		once: true, sideBySide: true, off: c.pooler == 0,
		rows: c.systems(load.Load.LoneAndOrdered, l, system.AsynqLane, system.RiverLane, system.RabbitLane, system.Local, system.AsynqOutbox),
	}
	b.rows = append(b.rows, c.systems(load.Load.Lone, l, rabbit)...)
	for _, r := range b.rows {
		b.goals = append(b.goals, goal{System: r.name, Figure: load.P50, AtMost: 75}, goal{System: r.name, Figure: load.KeyIdle, AtMost: 120})
	}
	b.rows = append(b.rows, c.systems(load.Load.Lone, l, system.Asynq, system.River, system.RabbitMQ)...)
	return b
}
