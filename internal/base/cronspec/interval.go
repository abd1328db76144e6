package cronspec

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	startLayout = "2006-01-02 15:04"
	// A start outside these years is a typo, and its times might not fit into a database.
	firstYear, lastYear = 1970, 2199
)

// readInterval reads the fields after @every. zoneField is the one before it, or "".
func (s *Spec) readInterval(zoneField string, fields []string) error {
	length, start, hasStart := strings.Cut(strings.Join(fields, " "), " from")
	every, err := time.ParseDuration(daysAsHours(strings.ReplaceAll(length, " ", "")))
	switch {
	case err != nil:
		return errors.New("write the interval with s, m, h or d, as in @every 1h30m or @every 14d from 2027-01-08 09:00")
	case every < time.Second || every%time.Second != 0:
		return fmt.Errorf("an interval of %s is not allowed: use whole seconds, and at least 1s", every)
	case zoneField != "" && !hasStart:
		return errors.New("an interval has no time zone unless it has a start: " +
			"add one, as in @every 14d from 2027-01-08 09:00, or remove the zone")
	}
	s.every, s.hasStart = int64(every/time.Second), hasStart
	length = strings.Replace(strings.Replace(every.String(), "m0s", "m", 1), "h0m", "h", 1)
	if !hasStart {
		s.text = "@every " + length
		return nil
	}

	// A browser's datetime-local field has a T instead of the space.
	first, err := time.Parse(startLayout, strings.Replace(strings.TrimSpace(start), "T", " ", 1))
	if err != nil || first.Year() < firstYear || first.Year() > lastYear {
		return fmt.Errorf("the start is not valid: write a date between %d and %d and a time, as in 'from 2027-01-08 09:00'; "+
			"a time zone goes first, as in CRON_TZ=Europe/Berlin", firstYear, lastYear)
	}
	if s.every%day == 0 {
		length = fmt.Sprintf("%dd", s.every/day)
	}
	s.start = first.Unix()
	s.text = strings.TrimSpace(zoneField + " @every " + length + " from " + first.Format(startLayout))
	return nil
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

// nextOfInterval returns the first time that is not before from. Both are Unix times.
func (s *Spec) nextOfInterval(from int64) int64 {
	if !s.hasStart { // it counts from 1970, so that all processes find the same times
		return ((from-1)/s.every + 1) * s.every
	}
	beforeStart := s.start - day // in every zone
	if s.every%day == 0 {
		return s.nextInZone(max(from, beforeStart))
	}
	return s.stepFrom(s.nextInZone(beforeStart), from)
}

// stepFrom adds the interval to first until the result is not before from.
func (s *Spec) stepFrom(first, from int64) int64 {
	steps := (max(from-first, 0) + s.every - 1) / s.every
	return first + steps*s.every
}
