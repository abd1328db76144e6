package suite

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// benchCase is one table of the report.
type benchCase struct {
	name, title string
	rows        []row
	goals       []goal
	once        bool         // its figures hardly depend on the machine's speed
	sideBySide  bool         // its jobs only sleep, so all rows run at the same time
	off         bool         // its duration or size is 0
	end         func() error // removes what its runs share; may be nil
}

const (
	// The jobs are those of a first run: see measureRow.
	appJobs, appSlots   = 6000, 10 // one job per transaction
	laneJobs, laneSlots = 20_000, 64
)

// cases returns all cases, first those of an ordinary application.
func (c *config) cases(forwarders []system.System) []benchCase {
	all := []benchCase{
		c.steadyRate(), c.fire(), c.through(), c.outboxNetwork(),
		c.outboxEmpty("outbox-empty", appSlots, 0.22), c.outboxEmpty("outbox-100", 100, 0.65),
		c.local(appSlots, 1.7), c.local(100, 1.35),
		c.fireToRun("latency", load.Asynq, load.RabbitMQ), c.idleRequests(), c.rabbitMQ(forwarders),
	}
	for _, slots := range c.slots {
		all = append(all, c.ideal(slots))
	}
	queues := []load.Queue{load.Asynq, load.River, load.RiverApart, load.RabbitMQ, load.RabbitMQClassic, load.Local, load.SQLite}
	all = slices.Concat(all, c.queuesCases(), c.apiCases(), c.setupCases(), c.outboxCases(false), c.networkCases(), c.inboxCases(),
		c.mysqlCases(), c.outboxCases(true), c.fleetCases(), c.waitsCases(), c.poolerCases())
	return append(all, c.backends(queues), c.fireToRun("backends-latency", queues...))
}

// faster is a goal for the ratio of two rates. With a factor of 0, the ratio is only shown.
func faster(s, peer system.System, factor float64) goal {
	return goal{System: s.Name, Figure: load.Rate, Peers: []string{peer.Name}, AtLeast: factor}
}

func (c *config) steadyRate() benchCase {
	l := c.load(0, appSlots)
	l.Length = c.steady
	local, river := system.Local.Name, []string{system.River.Name}
	return benchCase{
		name: "steady", title: "100 business transactions a second, 10 slots, empty runs", off: c.steady == 0,
		rows: c.systems(load.Load.Steady, l, system.Local, system.River, system.AsynqOutbox, system.Asynq),
		goals: []goal{
			{System: local, Figure: load.PerCPU, Peers: river, AtLeast: 1.15},
			{System: local, Figure: load.P50, Peers: river, AtMost: 1.25},
			{System: system.AsynqOutbox.Name, Figure: load.PerCPU, Peers: []string{system.Asynq.Name}, AtLeast: 0.65},
		},
	}
}

func (c *config) fire() benchCase {
	return benchCase{
		name: "fire", title: "business transactions with one Fire, Outbox.Enqueue or InsertTx, 8 connections",
		rows: c.systems(load.Load.Fire, c.load(appJobs, appSlots),
			system.Local, system.AsynqOutbox, system.PlainSQL, system.River),
		goals: []goal{
			faster(system.Local, system.PlainSQL, 0.95), faster(system.AsynqOutbox, system.Local, 0.9),
			faster(system.Local, system.River, 1.55), faster(system.AsynqOutbox, system.River, 1.35),
		},
	}
}

func (c *config) through() benchCase {
	return benchCase{
		name: "through", title: "from the business transaction to the run, 8 connections, 10 slots, empty runs",
		rows:  c.systems(load.Load.Through, c.load(appJobs, appSlots), system.Local, system.River, system.AsynqOutbox, system.Asynq),
		goals: []goal{faster(system.Local, system.River, 0), faster(system.AsynqOutbox, system.Asynq, 0)},
	}
}

func (c *config) outboxNetwork() benchCase {
	l := c.load(appJobs/3, appSlots)
	l.Work, l.Delay = 10*time.Millisecond, cmp.Or(l.Delay, time.Millisecond)
	return benchCase{
		name: "outbox-network", title: fmt.Sprintf("Asynq Outbox, 10 slots, runs of 10 ms, answers %s late", l.Delay),
		rows:  c.systems(load.Load.Drain, l, system.AsynqOutbox, system.Asynq),
		goals: []goal{faster(system.AsynqOutbox, system.Asynq, 0.82)},
	}
}

func (c *config) outboxEmpty(name string, slots int, factor float64) benchCase {
	return benchCase{
		name: name, title: fmt.Sprintf("Asynq Outbox, %d slots, empty tasks", slots),
		rows:  c.systems(load.Load.Drain, c.load(appJobs, slots), system.AsynqOutbox, system.Asynq),
		goals: []goal{faster(system.AsynqOutbox, system.Asynq, factor)},
	}
}

func (c *config) local(slots int, factor float64) benchCase {
	return benchCase{
		name: fmt.Sprint("local-", slots), title: fmt.Sprintf("%d slots, empty runs, River with a fetch cooldown of 1 ms", slots),
		rows:  c.systems(load.Load.Drain, c.load(appJobs, slots), system.Local, system.River),
		goals: []goal{faster(system.Local, system.River, factor)},
	}
}

func (c *config) fireToRun(name string, queues ...load.Queue) benchCase {
	l := c.load(0, laneSlots)
	l.Length = c.latency
	return benchCase{
		name: name, title: "from fire to run, 50 events per second", off: c.latency == 0,
		rows:  c.lanes(load.Load.Latency, l, queues...),
		goals: []goal{{System: own + string(load.Asynq), Figure: load.P50, Peers: []string{own + string(load.RabbitMQ)}, AtMost: 1.2}},
	}
}

func (c *config) idleRequests() benchCase {
	l := c.load(0, appSlots)
	l.Length = c.idle
	waybill := []system.System{system.Local, system.AsynqLane, system.AsynqOutbox}
	rabbit := system.RabbitOutbox
	rabbit.Name += "-rabbitmq" // both Outboxes have the same name
	b := benchCase{
		name: "idle", title: "requests without work", once: true, off: c.idle == 0,
		rows: c.systems(load.Load.Idle, l, append(waybill, rabbit, system.PollingOutbox, system.QuickAsynq, system.River)...),
	}
	for _, s := range waybill {
		b.goals = append(b.goals, goal{System: s.Name, Figure: load.Transactions, AtMost: 2})
	}
	b.goals = append(b.goals, goal{System: system.AsynqLane.Name, Figure: load.RedisCommands, AtMost: 64})
	return b
}

func (c *config) rabbitMQ(forwarders []system.System) benchCase {
	systems := append([]system.System{system.RabbitOutbox, system.ConfirmBatches, system.ConfirmEach}, forwarders...)
	b := benchCase{
		name: "rabbitmq", title: "RabbitMQ Outbox, a backlog through a quorum queue to one consumer",
		rows:  c.systems(load.Load.Drain, c.load(appJobs, 1), systems...),
		goals: []goal{faster(system.RabbitOutbox, system.ConfirmBatches, 0), faster(system.RabbitOutbox, system.ConfirmEach, 0)},
	}
	for _, peer := range forwarders {
		b.goals = append(b.goals, faster(system.RabbitOutbox, peer, 1))
	}
	return b
}

func (c *config) ideal(slots int) benchCase {
	l := c.load(laneJobs, slots)
	sqlAlone := func(l load.Load, ctx context.Context, _ load.Queue) (load.Sample, error) { return l.SQLAlone(ctx) }
	sql := newRow(c, "sql-alone", sqlAlone, l, load.Local)
	b := benchCase{
		name: fmt.Sprint("ideal-", slots), title: fmt.Sprintf("relay and worker beside their parts, %d slots, fired in batches", slots),
		rows: []row{sql},
	}
	for _, q := range []load.Queue{load.Asynq, load.River, load.RabbitMQ} {
		alone := newRow(c, string(q)+"-alone", load.Load.QueueAlone, l, q)
		both := newRow(c, own+string(q), load.Load.Deliver, l, q)
		b.rows = append(b.rows, alone, both)
		b.goals = append(b.goals, goal{System: both.name, Figure: load.Rate, Peers: []string{sql.name, alone.name}, AtLeast: 0.9})
	}
	return b
}

func (c *config) backends(queues []load.Queue) benchCase {
	return benchCase{
		name: "backends-rate", title: "from fire to ack, 64 slots, fired in batches",
		rows: c.lanes(load.Load.Deliver, c.load(laneJobs, laneSlots), queues...),
	}
}
