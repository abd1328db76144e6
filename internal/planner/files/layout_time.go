package files

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// joinDates gives each column with a time of day the nearest date before it, or else the one after it. It returns the
// columns without the dates that it has used.
func joinDates(all []*column, rows []row, f Format) []*column {
	dates := where(all, func(c *column) bool { return c.has(isDateOnly) })
	if len(dates) == 0 {
		return all
	}
	used := map[*column]bool{}
	for _, c := range all {
		date := dates[0]
		if before := where(dates, func(d *column) bool { return d.index < c.index }); len(before) > 0 {
			date = before[len(before)-1]
		}
		isRun := c.is(runName) || c.is(handlerName) || c.isOther() || (c.name == "" && used[date]) ||
			(f.RunColumn != "" && c.answersTo(f.RunColumn))
		if c.has(clockTime.MatchString) && !isRun {
			c.date, used[date] = date, true
			c.takeSample(rows)
		}
	}
	return where(all, func(c *column) bool { return !used[c] })
}

// hasMoments reports whether a column has points in time.
func (c *column) hasMoments() bool {
	return c.has(isDate) || (c.has(isEpoch) && !c.is(runName) && !c.isOther() && !metricName.MatchString(c.name))
}

// findTimes finds the column with the time at which a job could have started.
func (l *layout) findTimes(all []*column, chosen string) (err error) {
	if chosen != "" {
		l.time, err = choose(all, "--time-column", chosen)
		return err
	}
	if len(all) == 1 {
		l.time = all[0]
		return nil
	}
	found := where(all, (*column).hasMoments)
	if len(found) == 0 {
		found = where(all, func(c *column) bool {
			return c.has(isNumber) && (c.is(arrivalName) || c.is(timeName)) && !c.is(runName)
		})
	}
	found = earliest(found)
	// In many tables, only the few jobs that were delayed have a scheduled time, so the sample may not have any.
	scheduled := where(all, func(c *column) bool {
		return c.is(scheduledName) && !c.is(deadlineName) && !c.has(isDateOnly) &&
			(slices.Contains(found, c) || (c.sample == nil && c.is(timeName)))
	})
	created := where(found, func(c *column) bool { return !slices.Contains(scheduled, c) })
	switch {
	case len(scheduled) == 1 && len(created) == 1 && !created[0].has(isDateOnly):
		l.time, l.created = scheduled[0], created[0]
	case len(found) == 0:
		return fmt.Errorf("no column clearly has the arrival times: pass --time-column with one of %s", list(all))
	case len(found) > 1:
		return fmt.Errorf("several columns can have the arrival times: pass --time-column with one of %s", list(found))
	case found[0].has(isDateOnly):
		return fmt.Errorf("%s has dates without a time of day: export that too, or pass --time-column", found[0].title())
	default:
		l.time = found[0]
	}
	return nil
}

// earliest returns the columns whose names suggest the first step of a job.
func earliest(all []*column) []*column {
	arrivals := where(all, func(c *column) bool { return c.is(arrivalName) })
	starts := where(all, func(c *column) bool { return c.is(startName) })
	rest := where(all, func(c *column) bool { return !c.is(laterName) && !c.is(startName) && !c.is(endName) })
	switch {
	case len(arrivals) > 0:
		return arrivals
	case len(rest) == 1 && rest[0].is(timeName):
		return rest
	case len(rest) == 0 && len(starts) == 1:
		return starts
	}
	return all
}

// serialDate matches the days that spreadsheets and SQLite's julianday count.
var serialDate = regexp.MustCompile(`^(4\d{4}|24[56]\d{4})[.,]\d{5,}$`)

// findTimeUnit takes a plain list of numbers as seconds, as bridge simulate always has.
func (c *column) findTimeUnit(chosen string, isList bool) error {
	c.unit = cmp.Or(unitOf(chosen), c.namedUnit())
	switch {
	case chosen != "" || !c.has(isNumber):
	case c.has(isEpoch):
		text := c.sample[slices.IndexFunc(c.sample, isEpoch)]
		if c.unit > 0 && c.unit != epochUnit(text) {
			return fmt.Errorf("%s looks like a Unix time in another unit than the name of %s says: pass --time-unit with "+
				"s, ms, us or ns", shown(text), c.title())
		}
		c.unit = epochUnit(text)
	case c.unit > 0:
	case c.name == "" && (isList || !c.has(serialDate.MatchString)):
		c.unit = time.Second
	default:
		return fmt.Errorf("the unit of times such as %s in %s is not clear: pass --time-unit with s, ms, us, ns, "+
			"or d for a spreadsheet's dates", shown(c.sample[0]), c.title())
	}
	return nil
}
