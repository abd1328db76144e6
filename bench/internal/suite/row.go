package suite

import (
	"cmp"
	"context"
	"strings"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// row is one system of a case.
type row struct {
	name  string
	jobs  int  // per run; 0 if a run lasts for a time
	fixed bool // a short run is not repeated with more jobs
	run   func(ctx context.Context, jobs int) (load.Sample, error)
}

// own begins the names of Waybill's rows.
const own = "waybill-"

// method is a measurement of package load.
type method[T any] func(load.Load, context.Context, T) (load.Sample, error)

// load returns the load of a case. Payloads from a file get fewer jobs, because they are larger.
func (c *config) load(jobs, slots int) load.Load {
	l := c.base
	if l.Payloads != nil {
		jobs /= 3
	}
	l.Jobs, l.Slots = cmp.Or(l.Jobs, jobs), slots
	return l
}

func (c *config) systems(measure method[system.System], l load.Load, systems ...system.System) (rows []row) {
	for _, s := range systems {
		l := l
		if s.Slow && c.base.Jobs == 0 {
			l.Jobs /= 10
		}
		rows = append(rows, newRow(c, s.Name, measure, l, s))
	}
	return rows
}

func (c *config) lanes(measure method[load.Queue], l load.Load, queues ...load.Queue) (rows []row) {
	for _, q := range queues {
		rows = append(rows, newRow(c, own+string(q), measure, l, q))
	}
	return rows
}

func newRow[T any](c *config, name string, measure method[T], l load.Load, subject T) row {
	if strings.HasPrefix(name, own) {
		l.Profile = c.profile
	}
	if l.Length > 0 {
		l.Jobs = 0
	}
	return row{name, l.Jobs, l.Length > 0, func(ctx context.Context, jobs int) (load.Sample, error) {
		l.Jobs = jobs
		return measure(l, ctx, subject)
	}}
}
