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

	// Warnings say where the line may mean something else than intended, and what to write instead.
	Warnings []string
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
		return nil, errors.New("it has control characters or non-ASCII characters: remove them")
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
	if err := s.readLine(fields); err != nil {
		return nil, err
	}
	if s.match(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Unix()).IsZero() {
		return nil, errors.New("this date never occurs: correct the day or the month")
	}
	return s, nil
}

func parseInterval(text string) (*Spec, error) {
	every, err := time.ParseDuration(daysAsHours(text))
	switch {
	case err != nil:
		return nil, errors.New("write the interval with s, m, h or d, as in @every 1h30m or @every 7d")
	case every < time.Second || every%time.Second != 0:
		return nil, fmt.Errorf("an interval of %s is not allowed: use whole seconds, and at least 1s", every)
	}
	text = strings.Replace(strings.Replace(every.String(), "m0s", "m", 1), "h0m", "h", 1)
	return &Spec{text: "@every " + text, every: int64(every / time.Second)}, nil
}

// daysAsHours turns 2d12h into 48h12h, because Go's durations have no days.
func daysAsHours(text string) string {
	number, rest, found := strings.Cut(text, "d")
	days, err := strconv.ParseUint(number, 10, 32)
	if !found || err != nil {
		return text
	}
	return fmt.Sprintf("%dh%s", 24*days, rest)
}

func loadZone(name string) (*time.Location, error) {
	if name == "" || name == "Local" || name == "localtime" {
		return nil, errors.New("name the time zone, as in CRON_TZ=Europe/Berlin, because machines can have different ones")
	}
	zone, err := time.LoadLocation(name)
	if err == nil {
		return zone, nil
	}
	remedy := "use a name such as Europe/Berlin" // the name can come from a customer
	if _, err := time.LoadLocation("Europe/Berlin"); err != nil {
		remedy = `this machine has no zone files, so install tzdata or import _ "time/tzdata"`
	}
	return nil, fmt.Errorf("time zone %.60q is unknown: %s", name, remedy)
}
