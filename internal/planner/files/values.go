package files

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
)

var (
	number       = regexp.MustCompile(`^[-+]?[.,]?\d[\d.,_' \x{a0}\x{202f}]*([eE][-+]?\d+)?$`)
	numericDate  = regexp.MustCompile(`^(\d{4}[-/]\d\d?[-/]\d\d?|\d\d?[-/.]\d\d?[-/.](\d\d){1,2})($|[ ,Tt])`)
	yearLastDate = regexp.MustCompile(`^(\d\d?)[-/.](\d\d?)[-/.](\d{4}|\d\d)\b`)
	commaGrouped = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$`)
	pointGrouped = regexp.MustCompile(`^[1-9]\d{0,2}(\.\d{3})+(,\d+)?$`)
	clockTime    = regexp.MustCompile(`(?i)^\d\d?:\d\d(:\d\d([.,]\d+)?)? ?([AP]M)? ?(Z|UTC|[-+]\d\d(:?\d\d)?)?$`)
	daysAndClock = regexp.MustCompile(`^(\d+)-(\d\d?:\d\d:\d\d)`) // as in Slurm and ps
	eitherWay    = regexp.MustCompile(`^[1-9]\d{0,2}[.,]\d{3}$`)
)

func startsWithDigit(text string) bool { return text != "" && text[0] >= '0' && text[0] <= '9' }

func isValue(text string) bool { return startsWithDigit(text) || isNumber(text) || isDate(text) }

func isNumber(text string) bool { return number.MatchString(text) && !numericDate.MatchString(text) }

func isDate(text string) bool {
	if numericDate.MatchString(text) {
		return true
	}
	_, err := parseTime(text)
	return err == nil
}

func isNull(text string) bool {
	switch text {
	case "", "NULL", "null", `\N`, "NA", "N/A", "n/a", "#N/A", "NaN", "None", "-":
		return true
	}
	return false
}

// isBlank also accepts what programs print for a value that they don't have, or couldn't calculate.
func isBlank(text string) bool {
	if startsWithDigit(text) {
		return strings.HasPrefix(text, "0001-01-01") || strings.HasPrefix(text, "0000-00-00") // Go's and MySQL's zero
	}
	switch strings.Trim(strings.ToLower(text), "()<>[]") {
	case "null", "nil", "nan", "nat", "na", "none", "undefined", "unknown", "no data":
		return true
	}
	return isNull(text)
}

func isDateOnly(text string) bool {
	return isDate(text) && !strings.Contains(text, ":") && !strings.Contains(text, "T")
}

func isEpoch(text string) bool { return epochUnit(text) > 0 }

// epochUnit returns the unit in which a number is a Unix time between 2001 and 2096, or 0.
func epochUnit(text string) time.Duration {
	n, _ := (&column{decimal: decimalOf([]string{text})}).number(text)
	for unit := time.Second; unit > 0; unit /= 1000 {
		if seconds := n * unit.Seconds(); seconds >= 1e9 && seconds < 4e9 {
			return unit
		}
	}
	return 0
}

// unitOf reads a unit such as ms or 30ms. It returns 0 for anything else.
func unitOf(text string) time.Duration {
	unit, err := parse.PositiveDuration(text)
	if err != nil && !startsWithDigit(text) {
		unit, _ = parse.PositiveDuration("1" + text)
	}
	return unit
}

// decimalOf returns the decimal separator, if some number shows it.
func decimalOf(values []string) string {
	for _, text := range values {
		switch {
		case !strings.ContainsAny(text, ".,") || !number.MatchString(text) || eitherWay.MatchString(text):
		case pointGrouped.MatchString(text) || (strings.Contains(text, ",") && !commaGrouped.MatchString(text)):
			return comma
		default:
			return point
		}
	}
	return ""
}

func (c *column) number(text string) (float64, error) {
	if c.decimal == "" && (c.pointMayGroup || strings.Contains(text, ",")) {
		if eitherWay.MatchString(text) {
			return 0, errors.New("its separator can mean thousands or a fraction: pass --decimal point or --decimal comma")
		}
		c.decimal = decimalOf([]string{text})
	}
	if c.decimal == comma {
		if strings.Contains(text, ".") && pointGrouped.MatchString(text) {
			text = strings.ReplaceAll(text, ".", "")
		}
		text = strings.Replace(text, ",", ".", 1)
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		n, err = parse.Float(strings.ReplaceAll(text, "'", " "))
	}
	if err == nil && (!(n >= 0) || math.IsInf(n, 1)) {
		err = errors.New("write a number that is 0 or more")
	}
	return n, err
}

// duration reads a run time, either as a number or with its own unit.
func (c *column) duration(text string) (time.Duration, error) {
	if strings.Contains(text, "-") {
		text = daysAndClock.ReplaceAllString(text, "${1}d $2")
	}
	if hours, rest, found := strings.Cut(text, ":"); found && strings.Contains(rest, ":") { // an SQL interval
		if d, err := time.ParseDuration(hours + "h" + strings.Replace(rest, ":", "m", 1) + "s"); err == nil && d >= 0 {
			return d, nil
		}
	}
	n, err := c.number(text)
	switch {
	case err != nil && !isNumber(text):
		d, err := parse.Duration(text)
		if d < 0 {
			err = errors.New("write a time that is 0 or more")
		}
		return d, err
	case n > 0 && c.unit == 0:
		return 0, errors.New("its unit is not clear: pass --run-unit")
	case n*float64(c.unit) > float64(longest/100):
		return 0, errors.New("it is longer than a year: pass the right --run-column and --run-unit")
	}
	return time.Duration(math.Round(n * float64(c.unit))), err
}

// usualLayouts are those of databases and spreadsheets. parse.Time reads them too, but with regular expressions.
var usualLayouts = []string{
	time.RFC3339, "2006-1-2 15:04:05", "2006-1-2 15:04:05Z07", "2006-1-2 15:04:05Z07:00", "2006-1-2T15:04:05",
}

var spreadsheetEpoch = time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC)

func (c *column) parseMoment(text string) (time.Time, error) {
	if c.unit > 0 {
		if n, err := c.number(text); err == nil {
			return c.afterEpoch(n)
		} else if isNumber(text) {
			return time.Time{}, err
		}
	}
	if at, err := time.Parse(c.lastLayout, text); err == nil {
		return at, nil
	}
	for _, c.lastLayout = range usualLayouts {
		if at, err := time.Parse(c.lastLayout, text); err == nil {
			return at, nil
		}
	}
	return parseTime(text)
}

// parseTime also reads the times of Kibana, such as "Mar 4, 2026 @ 09:30:00.000".
func parseTime(text string) (time.Time, error) {
	return parse.Time(strings.Replace(text, " @ ", " ", 1))
}

func (c *column) afterEpoch(n float64) (time.Time, error) {
	const day, julianEpoch = 24 * time.Hour, 2440587.5
	seconds := n * c.unit.Seconds()
	switch {
	case c.unit == day && n > julianEpoch:
		seconds = (n - julianEpoch) * day.Seconds()
	case c.unit == day:
		seconds += float64(spreadsheetEpoch.Unix())
	}
	if seconds >= 2e11 {
		return time.Time{}, errors.New("it is too large: pass the right --time-unit")
	}
	return time.UnixMicro(int64(math.Round(seconds * 1e6))), nil
}

// yearFirst rewrites a time such as 3/4/2026 09:30 for both orders of day and month.
func yearFirst(text string) (dmy, mdy string, ok bool) {
	if !strings.ContainsAny(text[:min(3, len(text))], "-/.") {
		return "", "", false
	}
	date := yearLastDate.FindStringSubmatch(text)
	if date == nil {
		return "", "", false
	}
	year, rest := date[3], text[len(date[0]):]
	if len(year) == 2 {
		year = "20" + year
	}
	return year + "-" + date[2] + "-" + date[1] + rest, year + "-" + date[1] + "-" + date[2] + rest, true
}

// shown shortens a text of the file, and escapes what a terminal would act on.
func shown(text string) string {
	quoted := fmt.Sprintf("%.100q", text)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

// short writes 5m instead of 5m0s.
func short(d time.Duration) string {
	text := d.Round(time.Millisecond).String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
