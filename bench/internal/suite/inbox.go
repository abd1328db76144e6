package suite

import (
	"cmp"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// inboxCases measure jobs that write in a transaction, alone and behind an Inbox.
func (c *config) inboxCases() []benchCase {
	near, far, large := c.load(appJobs, appSlots), c.load(2*appJobs/3, appSlots), c.load(appJobs/6, appSlots)
	far.Delay = cmp.Or(far.Delay, 2*time.Millisecond)
	large.Payloads = load.LargePayloads(100_000)
	inbox := func(name, title string, l load.Load, peer system.System, factor float64, systems ...system.System) benchCase {
		b := benchCase{
			name: name, title: "RabbitMQ Inbox with OnTx and a consumer with an inbox table, 10 runs at a time, " + title,
			rows: c.systems(load.Load.Consume, l, append(systems, peer)...),
		}
		for _, s := range systems {
			b.goals = append(b.goals, faster(s, peer, factor))
		}
		return b
	}
	return []benchCase{
		{
			name: "ontx", title: "10 slots, runs that insert a row, in Waybill's transaction or their own",
			rows:  c.systems(load.Load.Drain, near, system.OnTx, system.OnSQLTx, system.OwnTx),
			goals: []goal{faster(system.OnSQLTx, system.OnTx, 0), faster(system.OnTx, system.OwnTx, 0)},
		},
		inbox("inbox-loopback", "small bodies", near, system.OwnInbox, 0.6, system.Inbox, system.SQLInbox),
		inbox("inbox-network", fmt.Sprintf("the database's answers %s late", far.Delay), far, system.OwnInbox, 1, system.Inbox, system.SQLInbox),
		inbox("inbox-large", "bodies of 100 kB", large, system.OwnFullInbox, 0.8, system.Inbox, system.RawInbox),
	}
}
