package files

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/text/parse"
)

var (
	averageName = regexp.MustCompile(`\b(avg|average|mean)\b`)
	// wholeRunName doesn't match names such as db_duration or video_duration, which can be the length of something else.
	wholeRunName = regexp.MustCompile(`^((job|task|total|wall|time|in|raw|duration|dur|runtime|elapsed|took|run|exec|execution|` +
		`service|processing|handler|handle|handling|work|perform|process|` + unitNames + `)( |$))+$`)
)

// findRuns finds the column with the run times, or the two with their starts and ends. A file can have neither.
func (l *layout) findRuns(all []*column, rows []row, f Format) (err error) {
	others := where(all, func(c *column) bool { return c != l.time && c != l.created })
	switch {
	case f.RunColumn != "":
		err = l.chooseRuns(all, others, f.RunColumn)
	case l.counts != nil: // a sum or a percentile would be mistaken for the run time
		l.run, err = onlyRun(where(runColumns(others, l.time), func(c *column) bool { return c.is(averageName) }))
	default:
		err = l.guessRuns(all, others, rows)
	}
	switch {
	case l.run == nil || err != nil:
		return err
	case l.started != nil:
		l.findUnits(l.timing, f)
		return nil
	}
	for _, check := range l.checks {
		l.findUnits(check.timing, f)
	}
	l.run.unit = cmp.Or(unitOf(f.RunUnit), l.run.namedUnit())
	if l.run.unit == 0 && l.run.has(isNumber) {
		return fmt.Errorf("the unit of the run times in %s is not clear: pass --run-unit s or --run-unit ms, "+
			"or --run if these aren't run times", l.run.title())
	}
	return nil
}

func (l *layout) findUnits(pair timing, f Format) {
	for _, c := range []*column{pair.started, pair.run} {
		if c != l.time && c.findTimeUnit(f.TimeUnit, false) != nil {
			c.unit = l.time.unit
		}
	}
}

func (l *layout) chooseRuns(all, others []*column, chosen string) (err error) {
	if l.run, err = choose(others, "--run-column", chosen); err == nil || !strings.Contains(chosen, ",") {
		return err
	}
	pair, err := chooseSeveral(all, "--run-column", chosen)
	if err == nil && len(pair) != 2 {
		return fmt.Errorf("--run-column %s: pass one column, or two with the start and the end", chosen)
	}
	if err == nil {
		l.started, l.run = pair[0], pair[1]
	}
	return err
}

func (l *layout) guessRuns(all, others []*column, rows []row) (err error) {
	isTime := func(c *column) bool { return c.hasMoments() || (!l.time.hasMoments() && c.has(isNumber)) }
	starts := where(all, func(c *column) bool { return c.is(startName) && !c.is(scheduledName) && isTime(c) })
	ends := where(others, func(c *column) bool { return c.is(endName) && isTime(c) })
	found := runColumns(others, l.time)
	hasPair := len(starts) == 1 && len(ends) == 1
	// If most runs start and end at the same time, those times are too coarse to replace a column.
	isPairExact := hasPair && 2*len(where(rows, func(r row) bool { return starts[0].text(r) != ends[0].text(r) })) > len(rows)
	isClear := len(found) == 1 && (!isPairExact || found[0].is(wholeRunName))
	switch {
	case isClear || len(starts) == 0 || len(ends) == 0:
		l.run, err = onlyRun(found)
		l.checks = checksOf(where(starts, (*column).hasMoments), where(ends, (*column).hasMoments))
	case hasPair:
		l.started, l.run = starts[0], ends[0]
	default:
		err = fmt.Errorf("several columns can have the start or the end of a run: pass --run-column START,END with two of %s",
			list(append(starts, ends...)))
	}
	return err
}

// runColumns returns the columns that can have run times. A latency doesn't count, because it often includes the wait.
func runColumns(all []*column, times *column) []*column {
	all = where(all, func(c *column) bool { return !c.has(isDate) && !c.is(latencyName) })
	found := where(all, func(c *column) bool {
		isText := c.sample != nil && !slices.ContainsFunc(c.sample, isValue) && !c.has(isDuration) // such as the name of a service
		return (c.is(runName) && !isText) || (c.is(handlerName) && (c.namedUnit() > 0 || c.has(isDuration)))
	})
	if len(found) > 0 {
		return found
	}
	return where(all, func(c *column) bool {
		return (times.name == "" || (c.namedUnit() > 0 && !strings.Contains(c.words(), " "))) && c.has(isValue) && !c.has(isEpoch)
	})
}

func isDuration(text string) bool {
	_, err := parse.Duration(text)
	return err == nil && !isNumber(text)
}

func onlyRun(found []*column) (*column, error) {
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("several columns can have the run times: pass --run-column with one of %s", list(found))
}
