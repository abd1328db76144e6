package suite

import (
	"cmp"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// outboxCases compare the Outboxes with a table of one's own, and a large history with empty tables.
func (c *config) outboxCases(onMySQL bool) []benchCase {
	l := c.load(0, appSlots)
	l.OnMySQL, l.Length = onMySQL, c.phase
	asynq, kept, rabbit, table := system.AsynqOutbox, system.KeptTable, system.RabbitOutbox, system.OwnTable
	ratio := func(s, peer system.System, figure load.Figure, atMost float64) goal {
		return goal{System: s.Name, Figure: figure, Peers: []string{peer.Name}, AtMost: atMost}
	}
	polling, latency := system.PollingOutbox, 0.1
	if onMySQL {
		latency = 0.25
	}
	const toAsynq, toRabbit = "Asynq Outbox and a table that keeps its rows", "RabbitMQ Outbox and a table polled every 100 ms"
	cases := []benchCase{{
		name: "table-asynq-full", title: toAsynq + ", at full speed", off: c.phase == 0,
		rows:  c.systems(load.Load.FullSpeed, l, asynq, polling, kept),
		goals: []goal{faster(asynq, kept, 0.7), faster(polling, kept, 0)},
	}, {
		name: "table-asynq-steady", title: toAsynq + ", 100 a second", off: c.phase == 0,
		rows: c.systems(load.Load.RandomArrivals, l, asynq, polling, kept, system.QuickAsynq),
		goals: []goal{
			ratio(asynq, kept, load.P50, latency), ratio(asynq, system.QuickAsynq, load.P50, 0),
			ratio(asynq, kept, load.CPUWithDatabase, 0), ratio(asynq, polling, load.MachineCPU, 1.15),
		},
	}, {
		name: "table-rabbitmq-full", title: toRabbit + ", at full speed", off: c.phase == 0,
		rows:  c.systems(load.Load.FullSpeed, l, rabbit, table),
		goals: []goal{faster(rabbit, table, 0)},
	}, {
		name: "table-rabbitmq-steady", title: toRabbit + ", 100 a second", off: c.phase == 0,
		rows:  c.systems(load.Load.RandomArrivals, l, rabbit, table),
		goals: []goal{ratio(rabbit, table, load.CPUWithDatabase, 1.8), ratio(rabbit, table, load.P50, 1)},
	}, c.largeHistory(onMySQL)}
	if onMySQL {
		for i := range cases {
			cases[i].name = "mysql-" + cases[i].name
		}
	}
	return cases
}

// networkCases clear a backlog with servers that aren't on loopback, where round trips count for more than CPU.
func (c *config) networkCases() []benchCase {
	delay := cmp.Or(c.base.Delay, 2*time.Millisecond)
	tasks, ordered := c.load(appJobs/3, appSlots), c.load(appJobs/20, appSlots)
	tasks.Delay, tasks.Work, tasks.TaskCheck = delay, 10*time.Millisecond, load.QuickCheck
	ordered.Delay, ordered.Keys = delay, 1
	outbox, polling, kept := system.AsynqOutbox, system.PollingOutbox, system.KeptTable
	return []benchCase{{
		name: "network-table", title: fmt.Sprintf("10 slots, runs of 10 ms, answers %s late", delay),
		rows:  c.systems(load.Load.Drain, tasks, outbox, polling, kept),
		goals: []goal{faster(outbox, kept, 1.2), faster(polling, kept, 0)},
	}, {
		name: "network-ordered", title: fmt.Sprintf("one ordered key, empty runs, answers %s late", delay),
		rows:  c.systems(load.Load.Drain, ordered, outbox, system.Local),
		goals: []goal{faster(outbox, system.Local, 0.5)},
	}}
}

func (c *config) largeHistory(onMySQL bool) benchCase {
	l := c.load(3*load.CheckpointEvery, appSlots)
	l.OnMySQL = onMySQL
	history := &load.History{Events: c.history}
	empty := newRow(c, own+"empty", load.Load.Checkpointed, l, load.Past{})
	unpruned := newRow(c, own+"history", load.Load.Checkpointed, l, load.Past{History: history})
	pruned := newRow(c, own+"history-pruned", load.Load.Checkpointed, l, load.Past{History: history, Pruned: true})
	b := benchCase{
		name: "history", off: c.history == 0, end: history.Close,
		title: fmt.Sprintf("Asynq Outbox beside %d old events, a checkpoint every %d tasks", c.history, load.CheckpointEvery),
		rows:  []row{empty, unpruned, pruned},
	}
	for _, large := range []row{unpruned, pruned} {
		b.goals = append(b.goals,
			goal{System: large.name, Figure: load.WAL, Peers: []string{empty.name}, AtMost: 1.15},
			goal{System: large.name, Figure: load.Pages, Peers: []string{empty.name}})
	}
	if onMySQL {
		prune := newRow(c, own+"prune", load.Load.Prune, l, history)
		backlog := newRow(c, own+"backlog", load.Load.Drain, l, system.AsynqOutbox)
		b.rows = append(b.rows, prune, backlog)
		b.goals = append(b.goals,
			goal{System: prune.name, Figure: load.Rate, Peers: []string{backlog.name}, AtLeast: 2},
			goal{System: prune.name, Figure: load.Rate, Peers: []string{empty.name}})
	}
	for i := range b.rows {
		b.rows[i].fixed = true // all rows must have the same number of checkpoints
	}
	return b
}
