package export

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// layout says where a file has its values.
type layout struct {
	splitter  splitter
	header    []string
	firstLine int
	width     int
	time, run *column // run can be nil
}

// column reads the values of one column.
type column struct {
	index   int
	name    string   // empty without a header
	sample  []string // its first values
	unit    time.Duration
	decimal string // empty if the sample doesn't show it

	pointMayGroup bool   // 1.234 can be a whole number
	lastLayout    string // of a time
}

// These patterns are for the result of column.words.
var (
	arrivalName = regexp.MustCompile(`\b(enqueue|queued|schedul|due\b|arriv|creat|insert|submit|received|available|run at\b)`)
	laterName   = regexp.MustCompile(`\b(start|attempted|finish|finalized|complet|end(ed)?\b|processed|updated)`)
	timeName    = regexp.MustCompile(`\b(at|time|timestamp|ts|t|date|datetime|epoch|unix|offset|start)\b`)
	runName     = regexp.MustCompile(`\b(duration|dur|runtime|elapsed|took|latency)\b|` +
		`\b(run|exec|execution|service|processing)( time| ?$| (in )?(` + unitNames + `)\b)`)
	otherName = regexp.MustCompile(`\b(id|by|wait|queue|timeout|max|limit)\b`)
	unitName  = regexp.MustCompile(`(?:^| )(` + unitNames + `)$`)

	camelCase = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)
	notLetter = regexp.MustCompile(`\PL+`)
)

const unitNames = `[nuµm]?s|m?secs?|(?:nano|micro|milli)(?:second)?s|seconds?|mins?|minutes|hours|days`

func findLayout(sample []line, f Format) (l *layout, err error) {
	t := findTable(sample, f)
	l = &layout{splitter: splitter{separator: t.separator}, header: t.header, width: max(1, t.width)}
	if len(t.rows) > 0 {
		l.firstLine = t.rows[0].line
	}
	columns := make([]*column, l.width)
	for i := range columns {
		c := &column{index: i, name: row{cells: t.header}.cell(i), pointMayGroup: t.separator == ";"}
		for _, r := range t.rows {
			if !isNull(r.cell(i)) {
				c.sample = append(c.sample, r.cell(i))
			}
		}
		c.decimal, columns[i] = cmp.Or(f.Decimal, decimalOf(c.sample)), c
	}
	// A time and a fraction, without a header, are taken as enqueued_at,duration_seconds.
	isPair := t.header == nil && l.width == 2 && columns[1].has(isNumber) && !columns[1].has(isEpoch) &&
		slices.ContainsFunc(columns[1].sample, func(text string) bool { return strings.ContainsAny(text, ".,") })
	if isPair {
		f.TimeColumn = cmp.Or(f.TimeColumn, "1")
	}
	if l.time, err = timeColumn(columns, f.TimeColumn); err != nil {
		return nil, err
	}
	if err := l.time.findTimeUnit(f.TimeUnit, l.width == 1); err != nil || f.WithoutRuns {
		return l, err
	}
	if l.run, err = runColumn(columns, l.time, f.RunColumn); l.run == nil {
		return l, err
	}
	if isPair && l.run.index == 1 {
		f.RunUnit = cmp.Or(f.RunUnit, "s")
	}
	l.run.unit = cmp.Or(unitOf(f.RunUnit), l.run.namedUnit())
	if l.run.unit == 0 && l.run.has(isNumber) {
		return nil, fmt.Errorf("the unit of the run times in %s is not clear: pass --run-unit s or --run-unit ms, "+
			"or --run if these aren't run times", l.run.title())
	}
	return l, nil
}

func timeColumn(all []*column, chosen string) (*column, error) {
	if chosen != "" || len(all) == 1 {
		return choose(all, "--time-column", cmp.Or(chosen, "1"))
	}
	found := where(all, func(c *column) bool { return c.has(isDate) || (c.has(isEpoch) && !c.is(runName) && !c.isOther()) })
	if len(found) == 0 {
		found = where(all, func(c *column) bool {
			return c.has(isNumber) && (c.is(arrivalName) || c.is(timeName)) && !c.is(runName)
		})
	}
	if named := where(found, func(c *column) bool { return c.is(arrivalName) }); len(named) > 0 {
		found = named
	}
	switch {
	case len(found) == 0:
		return nil, fmt.Errorf("no column clearly has the arrival times: pass --time-column with one of %s", list(all))
	case len(found) > 1:
		return nil, fmt.Errorf("several columns can have the arrival times: pass --time-column with one of %s", list(found))
	case found[0].has(func(text string) bool { return isDate(text) && len(text) <= len(time.DateOnly) }):
		return nil, fmt.Errorf("%s has dates without a time of day: export both in one column, or pass --time-column",
			found[0].title())
	}
	return found[0], nil
}

// runColumn returns nil if the file has no run times.
func runColumn(all []*column, times *column, chosen string) (*column, error) {
	all = where(all, func(c *column) bool { return c != times })
	if chosen != "" {
		return choose(all, "--run-column", chosen)
	}
	found := where(all, func(c *column) bool { return c.is(runName) && !c.has(isDate) })
	if len(found) == 0 {
		found = where(all, func(c *column) bool {
			return (times.name == "" || (c.namedUnit() > 0 && !strings.Contains(c.words(), " "))) &&
				c.has(isValue) && !c.has(isDate) && !c.has(isEpoch)
		})
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("several columns can have the run times: pass --run-column with one of %s", list(found))
}

func choose(all []*column, flag, chosen string) (*column, error) {
	found := where(all, func(c *column) bool { return strings.EqualFold(c.name, chosen) || strconv.Itoa(c.index+1) == chosen })
	if len(found) != 1 {
		return nil, fmt.Errorf("%s %s doesn't match exactly one column: use the name or number of one of %s", flag, chosen, list(all))
	}
	return found[0], nil
}

// serialDate matches the days that spreadsheets and SQLite's julianday count.
var serialDate = regexp.MustCompile(`^(4\d{4}|24[56]\d{4})[.,]\d{5,}$`)

// findTimeUnit takes a plain list of numbers as seconds, as bridge simulate always has.
func (c *column) findTimeUnit(chosen string, isList bool) error {
	c.unit = cmp.Or(unitOf(chosen), c.namedUnit())
	switch {
	case c.unit > 0 || !c.has(isNumber):
	case c.has(isEpoch):
		c.unit = epochUnit(c.sample[slices.IndexFunc(c.sample, isEpoch)])
	case c.name == "" && (isList || !c.has(serialDate.MatchString)):
		c.unit = time.Second
	default:
		return fmt.Errorf("the unit of times such as %s in %s is not clear: pass --time-unit with s, ms, us, ns, "+
			"or d for a spreadsheet's dates", shown(c.sample[0]), c.title())
	}
	return nil
}

// has reports whether most values are of a kind. A wrong one then gets an error with its line.
func (c *column) has(kind func(string) bool) bool {
	first := c.sample[:min(len(c.sample), 25)]
	return len(first) > 0 && 2*len(where(first, kind)) >= len(first)
}

// words returns "duration ms" for names such as durationMs and "Duration (ms)".
func (c *column) words() string {
	return strings.TrimSpace(strings.ToLower(notLetter.ReplaceAllString(camelCase.ReplaceAllString(c.name, "$1 $2"), " ")))
}

func (c *column) isOther() bool { return otherName.MatchString(c.words()) }

func (c *column) is(name *regexp.Regexp) bool { return name.MatchString(c.words()) && !c.isOther() }

func (c *column) namedUnit() time.Duration {
	name := strings.TrimSpace(unitName.FindString(c.words()))
	return cmp.Or(unitOf(name), unitOf(name+"econds"), unitOf(strings.TrimSuffix(name, "s")))
}

func (c *column) label() string { return cmp.Or(shown(c.name), strconv.Itoa(c.index+1)) }

func (c *column) title() string {
	if c.unit > 0 && c.unit != c.namedUnit() {
		return fmt.Sprintf("column %s, in units of %s", c.label(), c.unit)
	}
	return "column " + c.label()
}

func list(columns []*column) string {
	var labels []string
	for _, c := range columns[:min(len(columns), 30)] {
		labels = append(labels, c.label())
	}
	return strings.Join(labels, ", ")
}

func where[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(value T) bool { return !matches(value) })
}
