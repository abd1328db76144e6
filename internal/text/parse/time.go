package parse

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// These patterns are for text in upper case.
var (
	timeOfDay = regexp.MustCompile(`(?:^|T| AT | )(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)? ?([AP]M\b)?`)
	zone      = regexp.MustCompile(`^ ?\(?(?:` +
		`(?:UTC|GMT)? ?([-+])(\d\d?)(?::?([0-5]\d))?\b\)?` + // an offset, as in +02:00
		`(?: [A-Z]{3,5}$| [-+]\d+$| \([A-Z ]+\)$|\[[-\w/]+\]$)?` + // its name, as in CEST or [Europe/Berlin]
		`|(?:UTC?|GMT|Z)\b\)?)`)
	zoneName = regexp.MustCompile(`^ ?\(?[A-Z]{2}`)
	weekday  = regexp.MustCompile(`^(MON|TUE|WED|THU|FRI|SAT|SUN)[A-Z]* `)
	longYear = regexp.MustCompile(`^\+?\d{5,}[-/]\d\d?[-/]\d\d?$|^(\d\d?[- ][A-Z]+|[A-Z]+ \d\d?)[- ]\d{5,}$`)
	yearLast = regexp.MustCompile(`^\d\d?[-./]\d\d?[-./]\d+$`)

	dateLayouts = []string{
		"2006-1-2", "2006/1/2", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006", "2-Jan-2006", "02-Jan-06",
	}

	errTime = errors.New("write the time like 2026-12-01T09:30:00Z or 2026-12-01 09:30 (UTC)")
)

// Time reads a date with an optional time of day and offset, and returns it in UTC. A time
// without an offset is in UTC, because Waybill prints it so.
func Time(text string) (time.Time, error) {
	text = words(text)
	for _, layout := range []string{time.RFC3339, "20060102T150405Z0700", "Mon Jan 2 15:04:05 2006 -0700"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at.UTC(), nil
		}
	}
	date, sinceMidnight, err := cutTimeOfDay(text)
	if err != nil {
		return time.Time{}, err
	}
	date = weekday.ReplaceAllString(words(strings.ReplaceAll(date, ",", " ")), "")
	for _, layout := range dateLayouts {
		at, err := time.Parse(layout, date)
		if err == nil {
			return at.Add(sinceMidnight), nil
		}
		if wrong, ok := errors.AsType[*time.ParseError](err); ok && wrong.Message == ": day out of range" {
			return time.Time{}, errors.New("the month has no such day")
		}
	}
	if longYear.MatchString(date) {
		return time.Time{}, errors.New("the year is too large: the limit is 9999, so write an earlier time")
	}
	if yearLast.MatchString(date) {
		return time.Time{}, errors.New("the order of day and month is not clear: begin with the year, as in 2026-12-01")
	}
	return time.Time{}, errTime
}

// cutTimeOfDay removes the time of day and its zone. It returns them as the time since midnight in UTC.
func cutTimeOfDay(text string) (date string, sinceMidnight time.Duration, err error) {
	text = strings.ToUpper(text)
	clock := timeOfDay.FindStringSubmatch(text)
	if clock == nil {
		return strings.TrimSuffix(text, " UTC"), 0, nil
	}
	layout := time.TimeOnly
	if clock[3] != "" {
		layout = "3:04:05PM"
	}
	at, err := time.Parse(layout, clock[1]+cmp.Or(clock[2], ":00")+clock[3])
	if err != nil {
		return "", 0, errTime
	}
	sinceMidnight = at.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC))
	before, after, _ := strings.Cut(text, clock[0])
	if offset := zone.FindStringSubmatch(after); offset != nil {
		hours, _ := strconv.Atoi(offset[1] + offset[2]) // 0 if it is absent
		minutes, _ := strconv.Atoi(offset[1] + offset[3])
		if max(hours, -hours) > 14 {
			return "", 0, errTime
		}
		sinceMidnight -= time.Duration(60*hours+minutes) * time.Minute
		after = after[len(offset[0]):]
	} else if zoneName.MatchString(after) {
		return "", 0, errors.New("the name of a time zone can have several meanings: write UTC or an offset, as in +01:00")
	}
	return Trim(before + " " + after), sinceMidnight, nil
}

// Since reads a time in the past: a Time, a Duration before now, or a time of day. A time of day
// is the last one before now.
func Since(text string, now time.Time) (time.Time, error) {
	text, ago := strings.CutSuffix(words(text), " ago")
	date, sinceMidnight, err := cutTimeOfDay(text)
	switch {
	case ago || text == "":
	case err != nil:
		return time.Time{}, err
	case date == "":
		at := now.UTC().Truncate(day).Add((sinceMidnight + day) % day)
		if at.After(now) {
			at = at.Add(-day)
		}
		return at, nil
	default:
		if at, err := Time(text); !errors.Is(err, errTime) {
			return at, err
		}
	}
	length, err := PositiveDuration(text)
	if n, _ := Float(text); errors.Is(err, errDuration) || n > 1e7 { // such a number is a date or a Unix time
		err = errors.New("write it like 90m, 2d, 06:33 (UTC) or 2026-12-31T23:59:59Z")
	}
	if err != nil {
		return time.Time{}, err
	}
	return now.Add(-length).UTC(), nil
}

// Until is Since for the end of a period. It refuses a time of day that hasn't come yet, which can mean yesterday or today.
func Until(text string, now time.Time) (time.Time, error) {
	at, err := Since(text, now)
	if date, _, _ := cutTimeOfDay(words(text)); err == nil && date == "" && at.Before(now.UTC().Truncate(day)) {
		return time.Time{}, errors.New("that time hasn't come yet today, so it could also mean yesterday: add the date, as in " +
			at.Add(day).Format("'2006-01-02 15:04'"))
	}
	return at, err
}
