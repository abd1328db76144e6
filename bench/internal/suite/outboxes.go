package suite

import (
	"fmt"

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
	const toAsynq, toRabbit = "Asynq Outbox and a table that keeps its rows", "RabbitMQ Outbox and a table polled every 100 ms"
	cases := []benchCase{{
		name: "table-asynq-full", title: toAsynq + ", at full speed", off: c.phase == 0,
		rows:  c.systems(load.Load.FullSpeed, l, asynq, kept),
		goals: []goal{faster(asynq, kept, 0.6)},
	}, {
		name: "table-asynq-steady", title: toAsynq + ", 100 a second", off: c.phase == 0,
		rows:  c.systems(load.Load.RandomArrivals, l, asynq, kept),
		goals: []goal{ratio(asynq, kept, load.CPUWithDatabase, 0)},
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
