package suite

import (
	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

func (c *config) mysqlCases() []benchCase {
	jobs, steady, idle := c.load(appJobs, appSlots), c.load(0, appSlots), c.load(0, appSlots)
	jobs.OnMySQL, steady.OnMySQL, idle.OnMySQL = true, true, true
	steady.Length, idle.Length = c.latency, c.idle
	local, outbox, plain := system.Local, system.AsynqOutbox, system.PlainOutbox
	return []benchCase{{
		name: "mysql-fire", title: "business transactions with one Fire, Outbox.Enqueue or INSERT, 8 connections",
		rows:  c.systems(load.Load.Fire, jobs, local, outbox, plain),
		goals: []goal{faster(local, plain, 0.75), faster(outbox, plain, 0.75)},
	}, {
		name: "mysql-drain", title: "10 slots, empty runs, a poller with SKIP LOCKED and a transaction for each job",
		rows:  c.systems(load.Load.Drain, jobs, local, plain),
		goals: []goal{faster(local, plain, 2)},
	}, {
		name: "mysql-latency", title: "from the business transaction to the run, 100 a second", off: c.latency == 0,
		rows:  c.systems(load.Load.Steady, steady, local),
		goals: []goal{{System: local.Name, Figure: load.P50, AtMost: 60}},
	}, c.mysqlClaim(), {
		name: "mysql-idle", title: "statements without work", once: true, off: c.idle == 0,
		rows: c.systems(load.Load.Idle, idle, local, outbox, system.SlowWatch),
		goals: []goal{
			{System: local.Name, Figure: load.Statements, AtMost: 8}, {System: outbox.Name, Figure: load.Statements, AtMost: 8},
		},
	}}
}

func (c *config) mysqlClaim() benchCase {
	const usual = 10_000
	l := c.base
	l.Jobs, l.OnMySQL = 0, true
	b := benchCase{name: "mysql-claim", title: "a claim of 100 rows, beside 10,000 scheduled and 10,000 settled rows", rows: []row{
		newRow(c, "usual", load.Load.Claim, l, load.Tables{Scheduled: usual, Settled: usual}),
		newRow(c, "ten-times-scheduled", load.Load.Claim, l, load.Tables{Scheduled: 10 * usual, Settled: usual}),
		newRow(c, "ten-times-settled", load.Load.Claim, l, load.Tables{Scheduled: usual, Settled: 10 * usual}),
	}}
	for _, large := range b.rows[1:] {
		b.goals = append(b.goals, goal{System: large.name, Figure: load.P50, Peers: []string{b.rows[0].name}, AtMost: 1.5})
	}
	return b
}
