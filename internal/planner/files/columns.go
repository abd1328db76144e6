package files

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// column reads the values of one column.
type column struct {
	index     int
	name      string   // empty without a header
	sample    []string // its first values
	unit      time.Duration
	decimal   string // empty if the sample doesn't show it
	dateOrder string // of dates that end with the year; empty if the sample doesn't show it

	date *column // has the day, if this column only has the time of day

	summed        time.Duration // the period of a count from CloudWatch
	rateUnit      string        // as in splitCount
	pointMayGroup bool          // 1.234 can be a whole number
	lastLayout    string        // of a time
}

// These patterns are for the result of column.words.
var (
	arrivalName = regexp.MustCompile(`\b(enqueue|queued|schedul|due\b|arriv|creat|insert|submit|received|available|` +
		`(run|process) at\b|(start|run) after\b)`)
	laterName = regexp.MustCompile(`\b(start|attempted|finish|finalized|complet|end(ed)?\b|processed|updated)`)
	timeName  = regexp.MustCompile(`\b(at|time|timestamp|ts|t|date|datetime|epoch|unix|offset|start)\b`)
	runName   = regexp.MustCompile(`\b(duration|dur|runtime|elapsed|took|latency)\b|` +
		`\b(run|exec|execution|service|processing)( time| ?$| (in )?(` + unitNames + `)\b)`)
	scheduledName = regexp.MustCompile(`\b(schedul|available|(run|process|due) at\b|(start|run) after\b)`)
	deadlineName  = regexp.MustCompile(`\bdue\b`) // it can also be when a job must have finished
	startName     = regexp.MustCompile(`\b(start|attempted|beg[aiu]n)`)
	endName       = regexp.MustCompile(`\b(finish|finalized|complet|end(ed)?\b|done\b|stop)`)
	handlerName   = regexp.MustCompile(`^(handler|handle|handling|work|perform|process)( time| (` + unitNames + `)|$)+$`)
	latencyName   = regexp.MustCompile(`\blatency\b`)
	otherName     = regexp.MustCompile(`\b(id|by|wait|queue|timeout|max|limit)\b`)
	unitName      = regexp.MustCompile(`(?:^| )(` + unitNames + `)$`)

	camelCase = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)
	notLetter = regexp.MustCompile(`\PL+`)
)

const unitNames = `[nuµm]?s|m?secs?|(?:nano|micro|milli)(?:second)?s|seconds?|mins?|minutes|hours|days`

func (c *column) text(r row) string {
	if c.date == nil {
		return r.cell(c.index)
	}
	if day := r.cell(c.date.index); !isBlank(day) && !isBlank(r.cell(c.index)) {
		return day + " " + r.cell(c.index)
	}
	return ""
}

func (c *column) answersTo(name string) bool {
	return strings.EqualFold(c.name, name) || strconv.Itoa(c.index+1) == name
}

// chooseSeveral reads a list with commas. The name of a single column can contain commas too.
func chooseSeveral(all []*column, flag, chosen string) (found []*column, err error) {
	if c, err := choose(all, flag, chosen); err == nil {
		return []*column{c}, nil
	}
	for name := range strings.SplitSeq(chosen, ",") {
		c, err := choose(all, flag, strings.TrimSpace(name))
		if err != nil {
			return nil, err
		}
		if !slices.Contains(found, c) {
			found = append(found, c)
		}
	}
	return found, nil
}

func choose(all []*column, flag, chosen string) (*column, error) {
	found := where(all, func(c *column) bool { return c.answersTo(chosen) })
	if len(found) == 0 {
		found = where(all, func(c *column) bool { return c.date != nil && c.date.index+1 == c.index && c.date.answersTo(chosen) })
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("%s %s doesn't match exactly one column: use the name or number of one of %s", flag, chosen, list(all))
	}
	return found[0], nil
}

// has reports whether most values are of a kind. A wrong one then gets an error with its line.
func (c *column) has(kind func(string) bool) bool {
	first := c.sample[:min(len(c.sample), 25)]
	return len(first) > 0 && 2*len(where(first, kind)) >= len(first)
}

// words returns "duration ms" for names such as durationMs and "Duration (ms)".
func (c *column) words() string {
	if c.date != nil && c.date.index+1 == c.index {
		return wordsOf(c.date.name + " " + c.name)
	}
	return wordsOf(c.name)
}

func wordsOf(name string) string {
	return strings.TrimSpace(strings.ToLower(notLetter.ReplaceAllString(camelCase.ReplaceAllString(name, "$1 $2"), " ")))
}

func (c *column) isOther() bool { return otherName.MatchString(c.words()) }

func (c *column) is(name *regexp.Regexp) bool { return name.MatchString(c.words()) && !c.isOther() }

func (c *column) namedUnit() time.Duration {
	name := strings.TrimSpace(unitName.FindString(c.words()))
	return cmp.Or(unitOf(name), unitOf(name+"econds"), unitOf(strings.TrimSuffix(name, "s")))
}

func (c *column) label() string { return cmp.Or(shown(c.name), strconv.Itoa(c.index+1)) }

func (c *column) title() string {
	if c.date != nil {
		return "columns " + c.date.label() + " and " + c.label()
	}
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
