package files

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
)

const (
	mostSeries   = 10_000
	mostReadings = 2 * MaxRows
)

// series is one line of a chart. A file has a column for each, or names them in a column of labels.
type series struct {
	seriesKey
	points    []reading
	isRounded bool
}

type seriesKey struct {
	column *column
	label  string
}

// reading is one number of a series.
type reading struct {
	row   int // index in reader.due
	value float64
}

type seriesSet struct {
	byKey    map[seriesKey]*series
	readings int
}

// addCounts reads the counts of the row that was added last.
func (r *reader) addCounts(row row) error {
	for _, c := range r.counts {
		text := c.text(row)
		if isBlank(text) {
			continue
		}
		n, isRounded, err := c.count(text)
		if err != nil {
			return fmt.Errorf("%s is not a number of jobs: %w", shown(text), err)
		}
		key := seriesKey{c, labelOf(row, r.labels)}
		s := r.series.byKey[key]
		if s == nil {
			s = &series{seriesKey: key}
			r.series.byKey[key] = s
		}
		if r.series.readings++; r.series.readings > mostReadings || len(r.series.byKey) > mostSeries {
			return fmt.Errorf("a file can have at most %s counts in %s series: export their sum, or a shorter time",
				words.Grouped(mostReadings), words.Grouped(mostSeries))
		}
		s.points, s.isRounded = append(s.points, reading{len(r.due) - 1, n}), s.isRounded || isRounded
	}
	return nil
}

// sortedSeries gives the same result for any order of the rows.
func (r *reader) sortedSeries() []*series {
	all := slices.SortedFunc(maps.Values(r.series.byKey), func(a, b *series) int {
		return cmp.Or(cmp.Compare(a.column.index, b.column.index), cmp.Compare(a.label, b.label))
	})
	for _, s := range all {
		slices.SortFunc(s.points, func(a, b reading) int {
			return cmp.Or(cmp.Compare(r.due[a.row], r.due[b.row]), cmp.Compare(a.value, b.value))
		})
	}
	return all
}

// metric returns the name that says what the series measures, without the labels of Prometheus.
func (s *series) metric() string {
	name := s.column.name
	if words := s.column.words(); words == "value" || words == "" {
		name = s.label
	}
	return strings.TrimSpace(labelSets.ReplaceAllString(name, ""))
}

func (s *series) title() string {
	if s.label != "" {
		return "series " + shown(s.label)
	}
	return s.column.title()
}

// span is a time in which a number of jobs arrived.
type span struct {
	Period
	jobs float64
	run  time.Duration // their average; negative if it is unknown
}

// spansOf converts a series to numbers of jobs. missing is the number of intervals that it has no value for.
func (r *reader) spansOf(s *series, unit countUnit, step time.Duration) (spans []span, missing int, err error) {
	if unit.isTotal {
		if err := r.checkTotals(s); err != nil {
			return nil, 0, err
		}
		s.dropFalseZeros()
	}
	largest, given := s.largestRise(), r.interval(0)
	for i, p := range s.points {
		at := r.due[p.row]
		next := span{Period{at, at + step}, p.value, -1}
		if r.run != nil {
			next.run = r.runs[p.row]
		}
		if i > 0 && step > 0 {
			missing += max(0, int((at-r.due[s.points[i-1].row]+step/2)/step)-1)
		}
		switch {
		case unit.per > 0:
			next.jobs *= float64(step) / float64(unit.per)
		case unit.isTotal && i == 0:
			continue
		case unit.isTotal:
			before := s.points[i-1]
			next.Period, next.jobs = Period{min(r.due[before.row], at-given), at}, p.value-before.value
			// A counter starts again at 0 after a restart. But a sum of several counters only loses a part of its value
			// then, and the rest isn't new work. A sum also dips a little if its parts were read at different moments.
			hasRestarted := next.jobs < -largest/10
			if hasRestarted && p.value <= largest {
				next.jobs = p.value
			} else if hasRestarted && len(spans) > 0 {
				next.jobs = spans[len(spans)-1].jobs
			}
		}
		next.jobs = max(0, next.jobs)
		spans = append(spans, next)
	}
	return spans, missing, nil
}

func (r *reader) checkTotals(s *series) error {
	if s.isRounded {
		return fmt.Errorf("the running total in %s is rounded, as in 1.2 K: export it without formatting", s.title())
	}
	for i := 1; i < len(s.points); i++ {
		if a, b := s.points[i-1], s.points[i]; r.due[a.row] == r.due[b.row] && a.value != b.value {
			return fmt.Errorf("the running total in %s has two values for %s: export one series, with times in UTC",
				s.title(), r.first.Add(r.due[a.row]).Format(time.DateTime))
		}
	}
	return nil
}

// dropFalseZeros removes the zeros that a chart shows for failed scrapes. After them, a running total carries on where it
// was, which would look like a huge burst.
func (s *series) dropFalseZeros() {
	kept, last := s.points[:0], 0.0
	zeros := 0 // at the end of kept
	for _, p := range s.points {
		if p.value == 0 {
			zeros++
		} else {
			if last > 0 && p.value >= last {
				kept = kept[:len(kept)-zeros]
			}
			zeros, last = 0, p.value
		}
		kept = append(kept, p)
	}
	s.points = kept
}

func (s *series) largestRise() (largest float64) {
	for i := 1; i < len(s.points); i++ {
		largest = max(largest, s.points[i].value-s.points[i-1].value)
	}
	return largest
}
