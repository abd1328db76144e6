package files

import (
	"cmp"
	"slices"
)

// layout says where a file has its values. Each column except time can be nil.
type layout struct {
	splitter  splitter
	header    []string
	firstLine int
	width     int

	time    *column
	created *column // if time is when a job was scheduled, the job is due at the later of the two
	timing
	checks []*runCheck // of a guessed column of run times

	counts   []*column // nil if each row is one job
	labels   []*column // they say which series a row's counts belong to
	mayCount *column   // it could have counts, although the rows look like jobs

	unexplained []*column // numbers beside the times of a chart, in rows that are taken as jobs because of their names
}

// timing says where the run times are.
type timing struct {
	run     *column
	started *column // if it is set, run has the time at which a job finished
}

func findLayout(sample []line, f Format) (*layout, error) {
	t := findTable(sample)
	l := &layout{splitter: splitter{separator: t.separator}, header: t.header, width: max(1, t.width)}
	if len(t.rows) > 0 {
		l.firstLine = t.rows[0].line
	}
	columns := make([]*column, l.width)
	for i := range columns {
		c := &column{index: i, name: row{cells: t.header}.cell(i), pointMayGroup: t.separator == ";"}
		c.summed = summedPeriod(t.fullLabels.cell(i))
		c.takeSample(t.rows)
		c.decimal, columns[i] = cmp.Or(f.Decimal, decimalOf(c.sample)), c
	}
	columns = joinDates(columns, t.rows, f)
	if err := l.findTimes(columns, f.TimeColumn); err != nil {
		return nil, err
	}
	if err := l.time.findTimeUnit(f.TimeUnit, l.width == 1); err != nil {
		return nil, err
	}
	order := cmp.Or(f.DateOrder, l.time.findDateOrder())
	if l.created != nil {
		order = cmp.Or(order, l.created.findDateOrder())
		if err := l.created.findTimeUnit(f.TimeUnit, false); err != nil {
			return nil, err
		}
		l.time.unit = cmp.Or(l.time.unit, l.created.unit)
	}
	for _, c := range columns {
		c.dateOrder = order
	}
	if err := l.findCounts(columns, t.rows, f); err != nil {
		return nil, err
	}
	if f.WithoutRuns {
		return l, nil
	}
	return l, l.findRuns(where(columns, func(c *column) bool { return !slices.Contains(l.counts, c) }), t.rows, f)
}

func (c *column) takeSample(rows []row) {
	c.sample = nil
	for _, r := range rows {
		if text := c.text(r); !isBlank(text) {
			c.sample = append(c.sample, text)
		}
	}
}
