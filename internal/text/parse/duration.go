package parse

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

const day = 24 * time.Hour

var units = func() map[string]time.Duration {
	all := map[string]time.Duration{}
	for unit, names := range map[time.Duration]string{
		time.Nanosecond:  "ns nanosecond nanoseconds",
		time.Microsecond: "us µs μs microsecond microseconds",
		time.Millisecond: "ms msec millisecond milliseconds",
		time.Second:      "s sec secs second seconds",
		time.Minute:      "m min mins minute minutes",
		time.Hour:        "h hr hrs hour hours",
		day:              "d day days",
		7 * day:          "w week weeks",
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = unit
		}
	}
	return all
}()

var (
	durationPart  = regexp.MustCompile(`^(\d+\.?\d*|\.\d+) ?(\pL+)(?:, | and | )?`)
	isoDuration   = regexp.MustCompile(`(?i)^P((?:[\d.]+[YMWD])*)(?:T((?:[\d.]+[HMS])+))?$`)
	clockDuration = regexp.MustCompile(`(^|[-+ ])(?:(\d+)\.)?(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`) // as in psql and PowerShell
	calendarUnit  = regexp.MustCompile(`(?i)^(mo|mon|month|y|yr|year)s?$`)

	errDuration = errors.New("write a duration like 90s, 5m, 1h30m or 3d")
	errCalendar = errors.New("months and years have no fixed length: write days, as in 180d")
	errCapitalM = errors.New("a capital M can mean minutes or months: write min, or days as in 180d")
	errNoUnit   = errors.New("the unit is missing: add s, m, h or d, as in 30s")
	errTooLong  = errors.New("the duration is too long: the limit is 292 years")
)

// Duration reads a length of time such as 90s, 1h30m, 3 days, 01:30:00 or PT90S. A day has 24 hours.
// Only 0 needs no unit. The result can be negative.
func Duration(text string) (time.Duration, error) {
	text = words(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if first, second, ok := strings.Cut(text, " ("); ok && strings.HasSuffix(second, ")") { // as in 900s (15m)
		d, err := Duration(first)
		if same, wrong := Duration(strings.TrimSuffix(second, ")")); err == nil && wrong == nil && same == d {
			return d, nil
		}
	}
	if _, isNumber := digits(text); isNumber {
		return 0, errNoUnit
	}
	if decimalComma.MatchString(text) {
		return 0, errComma
	}
	if iso := isoDuration.FindStringSubmatch(strings.ToLower(text)); iso != nil {
		text = strings.ReplaceAll(iso[1], "m", "month") + iso[2]
	}
	if clock := clockDuration.FindStringSubmatch(text); clock != nil {
		parts := cmp.Or(clock[2], "0") + "d" + clock[3] + "h" + clock[4] + "m" + clock[5] + "s"
		text = strings.TrimSuffix(text, clock[0]) + clock[1] + parts
	}
	return sumOfParts(text)
}

// sumOfParts adds numbers with units. A sign applies to all that follow, as in 1d-1h30m.
func sumOfParts(text string) (time.Duration, error) {
	sum, sign := new(big.Rat), time.Duration(1)
	for first := true; first || text != ""; first = false {
		if rest, ok := strings.CutPrefix(text, "-"); ok {
			text, sign = rest, -1
		} else if rest, ok := strings.CutPrefix(text, "+"); ok {
			text, sign = rest, 1
		}
		part := durationPart.FindStringSubmatch(text)
		if part == nil {
			return 0, errDuration
		}
		unit := units[strings.ToLower(part[2])]
		switch {
		case part[2] == "M":
			return 0, errCapitalM
		case calendarUnit.MatchString(part[2]):
			return 0, errCalendar
		case unit == 0:
			return 0, errDuration
		}
		count, _ := new(big.Rat).SetString(part[1]) // the pattern has checked it
		sum.Add(sum, count.Mul(count, big.NewRat(int64(sign*unit), 1)))
		text = text[len(part[0]):]
	}
	whole := new(big.Int).Quo(sum.Num(), sum.Denom())
	if !whole.IsInt64() {
		return 0, errTooLong
	}
	return time.Duration(whole.Int64()), nil
}

// PositiveDuration is Duration for a setting that must be above 0.
func PositiveDuration(text string) (time.Duration, error) {
	d, err := Duration(text)
	if err == nil && d <= 0 {
		return 0, errors.New("write a time above 0, like 90m, 12h or 30d")
	}
	return d, err
}

var onlyM = regexp.MustCompile(`^\+?[\d.]+ ?m$`)

// Retention is PositiveDuration for a time after which data is deleted. It refuses 6m, which can be meant as months.
func Retention(text string) (time.Duration, error) {
	d, err := PositiveDuration(text)
	if err == nil && onlyM.MatchString(words(text)) {
		return 0, fmt.Errorf("m could mean minutes or months: write min for minutes, or %.0fd for months", 30*d.Minutes())
	}
	return d, err
}

// Seconds is Duration for a field with a fixed unit: a number alone is seconds.
func Seconds(text string) (time.Duration, error) {
	number, ok := digits(text)
	if !ok {
		return Duration(text)
	}
	seconds, _ := new(big.Rat).SetString(number) // digits has checked it
	return sumOfParts(seconds.FloatString(9) + "s")
}
