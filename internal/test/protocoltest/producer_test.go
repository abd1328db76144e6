package protocoltest

import (
	"database/sql"
	"slices"

	"golang.org/x/sync/errgroup"
	"pgregory.net/rapid"

	"github.com/waybill-go/waybill"
)

const maxProducers = 8

// producer is an open transaction of the application. Other steps fail with a timeout if they wait for it.
type producer struct {
	tx    *sql.Tx
	event int64
	plan  *waybill.Plan
	fired span
}

// producersFire lets all idle producers fire at once.
func (m *machine) producersFire() {
	var firing errgroup.Group
	started := make([]*producer, maxProducers-len(m.producers))
	events := make([]parcel, len(started))
	for i := range started {
		events[i] = parcel{Targets: rapid.IntRange(0, 2).Draw(m.T, "targets")}
		plan, err := m.db.store.Info().Registry.Plan(m.ctx, events[i])
		must(m, err)
		started[i] = &producer{plan: plan}
	}
	for i, p := range started {
		firing.Go(func() (err error) {
			p.tx, p.event, err = m.db.produce(m.ctx, events[i])
			return err
		})
	}
	must(m, firing.Wait())
	rows, at := m.look()
	for _, p := range started {
		p.fired = at
	}
	m.producers = append(m.producers, started...)
	m.conclude(rows, at, no)
}

// producerEnds ends any one of the transactions, so events do not commit in the order of their ids.
func (m *machine) producerEnds() {
	p := pick(m, "producer", m.producers)
	m.producers = slices.DeleteFunc(m.producers, func(other *producer) bool { return other == p })
	if len(m.withStatus(owed)) >= maxOwed || rapid.IntRange(0, 4).Draw(m.T, "rolls back at 4") == 4 {
		must(m, p.tx.Rollback())
		m.observe(no)
		return
	}
	must(m, p.tx.Commit())
	rows, at := m.look()
	m.fired = append(m.fired, p.event)
	for _, planned := range p.plan.Deliveries {
		m.created(rows, p.fired, p.event, planned.Receiver, planned.Target)
	}
	m.conclude(rows, at, yes)
}
