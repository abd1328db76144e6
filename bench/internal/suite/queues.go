package suite

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// queuesCases compare bridge.Run on each queue with River itself.
func (c *config) queuesCases() []benchCase {
	backlog := func(name string, jobs int, work, delay time.Duration, factor float64) benchCase {
		l := c.load(jobs, appSlots)
		l.Work, l.Delay, l.Bulk = work, delay, true
		queues := []system.System{system.AsynqLane, system.RiverLane, system.RabbitLane}
		b := benchCase{
			name: name, title: fmt.Sprintf("a backlog of %d, 10 slots, runs of %s, answers %s late", l.Jobs, work, delay),
			rows: c.systems(load.Load.Drain, l, append(queues, system.River)...),
		}
		for _, s := range queues {
			b.goals = append(b.goals, faster(s, system.River, factor))
		}
		for i := range b.rows {
			b.rows[i].fixed = true // all rows clear the same backlog
		}
		return b
	}
	far := cmp.Or(c.base.Delay, 2*time.Millisecond)
	return []benchCase{
		backlog("queues-network", 12_000, 0, far, 1.5),
		backlog("queues-10ms", 3000, 10*time.Millisecond, far, 1.7),
		backlog("queues-loopback", 24_000, 0, 0, 1.1),
	}
}

// apiCases compare an API that doesn't declare the receiver with one that does.
func (c *config) apiCases() []benchCase {
	l := c.load(0, appSlots)
	l.Length, l.CountsTrips = c.steady, true
	pair := func(name, deliverer string, s system.Split) benchCase {
		without, with := s.System(), s.Declared()
		b := benchCase{
			name: name, title: "100 business transactions a second in a separate API, delivered by " + deliverer, off: c.steady == 0,
			rows: c.systems(load.Load.Steady, l, without, with),
		}
		for _, figure := range []load.Figure{load.RoundTrips, load.P50} {
			b.goals = append(b.goals, goal{System: without.Name, Figure: figure, Peers: []string{with.Name}, AtMost: 1.1})
		}
		return b
	}
	return []benchCase{
		pair("api-local", "bridge.Run without a queue server", system.SplitLocal),
		pair("api-stock", "a stock relay and a worker on Asynq", system.SplitAsynq),
	}
}

// setupCases run a separate API, stock relays and a team's own consumer. Each changes one thing about the first.
func (c *config) setupCases() []benchCase {
	setup := func(name, input string, change func(*load.Load)) benchCase {
		l := c.load(0, appSlots)
		l.Length = c.phase
		change(&l)
		split, peers := []system.System{system.AsynqServer.System()}, []system.System{system.AsynqLane}
		if !l.OnMySQL { // River needs PostgreSQL
			split, peers = append(split, system.RiverClient.System()), append(peers, system.River)
		}
		b := benchCase{
			name: name, title: "a separate API, stock relays and your own consumer at full speed, 10 slots, " + input, off: c.phase == 0,
			rows: c.systems(load.Load.FullSpeed, l, slices.Concat(split, peers)...),
		}
		for _, s := range split {
			for _, peer := range peers {
				b.goals = append(b.goals, faster(s, peer, 0))
			}
		}
		return b
	}
	return []benchCase{
		setup("setup-plain", "one lane", func(*load.Load) {}),
		setup("setup-lanes", "three lanes", func(l *load.Load) { l.Lanes = true }),
		setup("setup-ordered", "100 ordered keys (River keeps no order)", func(l *load.Load) { l.Keys = 100 }),
		setup("setup-large", "payloads of 100 kB", func(l *load.Load) { l.Payloads = load.LargePayloads(100_000) }),
		setup("setup-mysql", "on MySQL", func(l *load.Load) { l.OnMySQL = true }),
		setup("setup-pooler", "behind PgBouncer", func(l *load.Load) { l.Pooled = true }),
	}
}
