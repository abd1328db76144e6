// Package cronspec reads cron lines and intervals, and calculates their times.
package cronspec

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/robfig/cron/v3"
)

// maxLength limits a spec, in bytes.
const maxLength = 1000

// Spec is a cron line or an interval. All of its times are whole seconds.
type Spec struct {
	text  string
	every int64              // seconds; 0 for a cron line
	line  *cron.SpecSchedule // it is applied to the readings of a wall clock, given in UTC
	zone  *time.Location
}

// String returns the spec without needless spaces. Parse reads it.
func (s *Spec) String() string { return s.text }

// Parse reads five fields or a name such as @daily, optionally after CRON_TZ=ZONE. It also reads
// an interval such as "@every 90s". Its error has the remedy, and does not repeat the text.
func Parse(text string) (*Spec, error) {
	fields := strings.Fields(text)
	text = strings.Join(fields, " ")
	switch {
	case len(text) > maxLength:
		return nil, fmt.Errorf("it has %d bytes: the limit is %d", len(text), maxLength)
	case strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII || unicode.IsControl(r) }):
		return nil, errors.New("it has control characters or others outside of ASCII: remove them")
	case len(fields) > 0 && fields[0] == "@every":
		return parseInterval(strings.Join(fields[1:], ""))
	}
	s := &Spec{text: text, zone: time.UTC}
	var err error
	if name, ok := strings.CutPrefix(strings.TrimPrefix(text, "CRON_"), "TZ="); ok {
		name, _, _ = strings.Cut(name, " ")
		if s.zone, err = loadZone(name); err != nil {
			return nil, err
		}
		fields = fields[1:]
	}
	if s.line, err = parseLine(fields); err != nil {
		return nil, err
	}
	return s, nil
}

func parseInterval(text string) (*Spec, error) {
	every, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return nil, errors.New("write the interval with s, m or h, as in @every 1h30m")
	case every < time.Second || every%time.Second != 0:
		return nil, fmt.Errorf("an interval of %s is not possible: use whole seconds, and at least 1s", every)
	}
	text = strings.Replace(strings.Replace(every.String(), "m0s", "m", 1), "h0m", "h", 1)
	return &Spec{text: "@every " + text, every: int64(every / time.Second)}, nil
}

func loadZone(name string) (*time.Location, error) {
	if name == "" || name == "Local" || name == "localtime" {
		return nil, errors.New("name the time zone, as in CRON_TZ=Europe/Berlin, because machines can have different ones")
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf(`time zone %.60q is unknown: use a name such as Europe/Berlin; `+
			`on a machine without zone files, install tzdata or import _ "time/tzdata"`, name)
	}
	return zone, nil
}

// units has the name of each field, and the number of its values.
var units = []struct {
	name   string
	values int
}{{"minute", 60}, {"hour", 24}, {"day of the month", 31}, {"month", 12}, {"day of the week", 7}}

func parseLine(fields []string) (*cron.SpecSchedule, error) {
	named := len(fields) == 1 && strings.HasPrefix(fields[0], "@")
	switch {
	case len(fields) > 0 && fields[0] == "@every":
		return nil, errors.New("an interval has no time zone: remove it, or write a cron line")
	case !named && len(fields) != len(units):
		return nil, fmt.Errorf("write 5 fields instead of %d: minute, hour, day of the month, month and day of the week", len(fields))
	case !named:
		for i, field := range fields {
			if err := checkField(i, field); err != nil {
				return nil, fmt.Errorf("%s: %w", units[i].name, err)
			}
		}
	}
	parsed, err := cron.ParseStandard(strings.Join(fields, " "))
	line, ok := parsed.(*cron.SpecSchedule)
	if err != nil || !ok {
		return nil, errors.New("the name is unknown: use @hourly, @daily, @weekly, @monthly, @yearly, or @every with an interval")
	}
	line.Location = time.UTC
	if line.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() { // a leap year
		return nil, errors.New("this date never occurs: correct the day or the month")
	}
	return line, nil
}

// checkField reads one field alone, because the library's errors do not name it.
func checkField(place int, field string) error {
	for item := range strings.SplitSeq(field, ",") {
		_, step, _ := strings.Cut(item, "/")
		n, _ := strconv.Atoi(step) // the library refuses other text
		switch {
		case item == "":
			return errors.New("a value of the list is empty: remove a comma")
		case n > units[place].values: // */90 would mean each hour
			return fmt.Errorf("a step of %d is longer than the field's %d values: use an interval", n, units[place].values)
		}
	}
	alone := []string{"0", "*", "*", "*", "*"}
	alone[place] = field
	_, err := cron.NewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow).Parse(" " + strings.Join(alone, " "))
	return err
}
