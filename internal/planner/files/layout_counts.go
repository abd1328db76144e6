package files

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// These are the headers above the times of a chart. CloudWatch's is the last of five rows that describe each series.
const grafanaTime, cloudWatchTime = "Time", "Label"

// things are what a queue's monitoring counts, and events are what happens to them.
const (
	things = `jobs?|tasks?|messages?|msgs?|requests?|events?|deliveries|arrivals?|invocations|calls`
	events = `enqueued|enqueues|published|publish|sent|received|incoming|created|new|added|inserted|submitted|` +
		`processed|completed|finished|delivered|acked`
)

var (
	// countName matches whole names such as count, count(id), num_jobs and NumberOfMessagesSent, but not retry_count.
	countName = regexp.MustCompile(`^((count|cnt|n|num|number|of|sum|total|star|` + things + `|` + events + `)( |$))+$|` +
		`^count( of)?( \w+)? (id|records)$`)
	// numberedName matches those of them that identify a job instead, such as job and task_number.
	numberedName = regexp.MustCompile(`^(job|task|message|msg|request|event)( num(ber)?)?$`)
	// metricName matches a query or a metric of Prometheus.
	metricName = regexp.MustCompile(`\b(i?rate|increase)\(|\w+_\w+_total\b|\{.*\}`)
	// attributeName matches numbers that describe a single job.
	attributeName = regexp.MustCompile(`\bid$|^(attempts?|priority)$`)

	labelSet     = regexp.MustCompile(`\{.*\}`)
	overlapLabel = regexp.MustCompile(`\b(le|quantile|state|__name__)=`)
)

// findCounts decides whether the rows are jobs or counts. Reading counts as jobs gives an answer that is far too low, so
// any numbers beside evenly spaced times are taken as counts, unless the file has a clear sign of single jobs. If their
// name doesn't say what they mean, the reader asks later.
func (l *layout) findCounts(all []*column, rows []row, f Format) (err error) {
	if f.CountUnit == noCounts {
		return nil
	}
	others := where(all, func(c *column) bool { return c != l.time && c != l.created })
	numbers := where(others, func(c *column) bool { return l.mayHaveCounts(c, f) })
	texts := where(others, func(c *column) bool {
		return c.sample != nil && !c.hasMoments() && (c.is(attributeName) || c.isOther() || !c.has(isValue)) && !slices.Contains(numbers, c)
	})
	labels := where(texts, (*column).repeats)
	describesJobs := len(labels) < len(texts) || f.RunColumn+f.RunUnit != "" || slices.ContainsFunc(others, func(c *column) bool {
		isLength := c.is(runName) || c.is(handlerName) || c.namedUnit() > 0
		return (isLength && !c.is(averageName)) || (c.is(laterName) && c.hasMoments())
	})
	named := where(numbers, (*column).isNamedCount)
	isChart := len(numbers) > 0 && l.hasIntervals(numbers, labels, rows, describesJobs, f)
	if isChart && !slices.ContainsFunc(named, func(c *column) bool { return countName.MatchString(c.words()) }) {
		// A series can begin after the sample, as that of a new pod does.
		numbers = where(others, func(c *column) bool { return slices.Contains(numbers, c) || (c.sample == nil && c.name != "") })
	}
	switch {
	case f.CountColumn != "":
		if l.counts, err = chooseSeveral(others, "--count-column", f.CountColumn); err != nil {
			return err
		}
	case f.CountUnit == "" && !isChart:
		if len(named) > 0 {
			l.mayCount = named[0]
		}
		if g, isUnique := l.gridOf(rows, labels); isUnique && g.isRegular && g.isOfChart() {
			l.unexplained = where(others, (*column).couldBeSeries)
		}
		return nil
	case len(numbers) == 0:
		return fmt.Errorf("no column clearly has counts: pass --count-column with one of %s", list(all))
	case len(numbers) > 1 && !areOneMetric(numbers):
		return fmt.Errorf("several columns can have the number of jobs: pass --count-column with the name or number of one of %s, "+
			"or with several to add them up, as in %d,%d; if each row is one job, pass --count-unit none",
			list(numbers), numbers[0].index+1, numbers[1].index+1)
	default:
		l.counts = numbers
	}
	l.labels = where(labels, func(c *column) bool { return !slices.Contains(l.counts, c) })
	for _, c := range l.counts {
		c.findCountDecimal(f.Decimal)
	}
	return nil
}

func (l *layout) mayHaveCounts(c *column, f Format) bool {
	// If a chart's values begin after the sample, or have an unknown unit, its rows must still not be taken as jobs.
	isSeries := c.isSurelyCount() || l.time.name == grafanaTime || l.time.name == cloudWatchTime
	switch {
	case !c.has(isCount) && !(isSeries && (c.sample == nil || (c.has(startsWithDigit) && !c.has(isDate)))),
		f.RunColumn != "" && c.answersTo(f.RunColumn),
		c.name == "" && l.time.name != "": // the row numbers of pandas and R
		return false
	case c.has(isEpoch):
		return metricName.MatchString(c.name)
	}
	isTime := c.is(runName) || c.is(handlerName) || c.namedUnit() > 0
	return c.isNamedCount() || !(isTime || attributeName.MatchString(c.words()) || numberedName.MatchString(c.words()))
}

func (c *column) isNamedCount() bool {
	return c.isSurelyCount() || namedRate(c.name) > 0 || (countName.MatchString(c.words()) && !numberedName.MatchString(c.words()))
}

// isSurelyCount is false for names such as total or sent, which a single job can have too.
func (c *column) isSurelyCount() bool {
	return slices.Contains([]string{"count", "cnt", "jobs", "tasks", "job count", "task count"}, c.words()) ||
		metricName.MatchString(c.name) || c.shownRate() > 0 || c.summed > 0
}

// repeats reports whether the values of a column can name a few series, unlike an id or a payload.
func (c *column) repeats() bool {
	different := len(slices.Compact(slices.Sorted(slices.Values(c.sample))))
	return different == 1 || 2*different <= len(c.sample)
}

// hasIntervals reports whether the rows look like a chart, or like a query that groups jobs by their time. describesJobs
// says that some other column has a run time, or a different value for each row.
func (l *layout) hasIntervals(numbers, labels []*column, rows []row, describesJobs bool, f Format) bool {
	g, isUnique := l.gridOf(rows, labels)
	isEven := (g.isRegular && g.usual >= time.Second) || (g.divisor > 0 && g.divisor%time.Minute == 0)
	switch {
	case isUnique && isEven && slices.ContainsFunc(numbers, (*column).isNamedCount):
		return true
	case describesJobs:
		return false
	case slices.ContainsFunc(numbers, (*column).isSurelyCount):
		return !l.time.is(arrivalName) || g.divisor >= time.Second
	case l.time.name == "" && !f.WithoutRuns && g.usual < shortestScrape: // the numbers are more likely run times
		return false
	}
	return isUnique && isEven && g.gaps >= fewestGaps && (!l.time.is(arrivalName) || g.usual >= shortestScrape)
}

// gridOf describes the times of the rows. isUnique says that most of them have only one row for each series.
func (l *layout) gridOf(rows []row, labels []*column) (_ grid, isUnique bool) {
	times, points := map[time.Duration]bool{}, map[string]bool{}
	for _, r := range rows {
		if at, err := l.time.moment(l.time.text(r)); err == nil {
			times[at.Sub(time.Unix(0, 0))], points[l.time.text(r)+"\n"+labelOf(r, labels)] = true, true
		}
	}
	// An hour is repeated when daylight saving time ends.
	return gridOf(slices.Sorted(maps.Keys(times))), 5*len(points) >= 4*len(rows)
}

// couldBeSeries mostly goes by the values, because a series can have any name, such as mail-service or jobs_5min. It is
// false for a constant, for row numbers, and for a name such as duration_ms.
func (c *column) couldBeSeries() bool {
	if !c.has(isCount) || c.hasMoments() || (c.is(runName) && c.namedUnit() > 0) {
		return false
	}
	for i := 1; i < len(c.sample); i++ {
		before, _ := strconv.Atoi(c.sample[i-1])
		if n, err := strconv.Atoi(c.sample[i]); c.sample[i] != c.sample[0] && (err != nil || (n != before+1 && n != before-1)) {
			return true
		}
	}
	return false
}

// areOneMetric reports whether the columns only differ in labels such as the queue, so that they can be added up.
func areOneMetric(all []*column) bool {
	metric := labelSet.ReplaceAllString(all[0].name, "")
	return !slices.ContainsFunc(all, func(c *column) bool {
		return !labelSet.MatchString(c.name) || labelSet.ReplaceAllString(c.name, "") != metric || overlapLabel.MatchString(c.name)
	})
}

func labelOf(r row, labels []*column) string {
	var texts []string
	for _, c := range labels {
		texts = append(texts, c.text(r))
	}
	return strings.Join(texts, " ")
}
