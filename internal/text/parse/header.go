package parse

import (
	"encoding/csv"
	"errors"
	"math"
	"regexp"
	"strings"
	"time"
)

// httpHeader is a header as HTTP and curl write it. With an equals sign it needs the space,
// because a:b=c has the name a:b.
var httpHeader = regexp.MustCompile("^([-!#$%&'*+.^_`|~0-9A-Za-z]+):([ \t].*|[^=]*)$")

var errHeader = errors.New("write a header as NAME=VALUE or 'NAME: VALUE'")

// Header reads Name: value or Name=value.
func Header(text string) (name, value string, err error) {
	if header := httpHeader.FindStringSubmatch(Trim(text)); header != nil {
		return header[1], Trim(header[2]), nil
	}
	name, value, ok := strings.Cut(text, "=")
	name = Trim(name)
	if !ok || name == "" {
		return "", "", errHeader
	}
	return name, value, nil
}

// Pair is one header.
type Pair struct{ Name, Value string }

// Headers reads a list such as a=1,b=2, in which a pair with a comma needs double quotes around it.
// Any other text is one Header, as Link=</2>; rel="next" is.
func Headers(text string) ([]Pair, error) {
	switch {
	case httpHeader.MatchString(Trim(text)):
	case strings.Count(text, "=") > 1:
		if pairs, err := headerList(text); err == nil || strings.HasPrefix(text, `"`) {
			return pairs, err
		}
	case strings.HasPrefix(text, `"`):
		text = strings.Trim(text, `"`)
	}
	name, value, err := Header(text)
	if err != nil {
		return nil, err
	}
	return []Pair{{name, value}}, nil
}

func headerList(text string) (pairs []Pair, err error) {
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(lines) != 1 {
		return nil, errHeader
	}
	for _, field := range lines[0] {
		name, value, err := Header(field)
		if err != nil || !strings.Contains(field, "=") {
			return nil, errHeader
		}
		pairs = append(pairs, Pair{name, value})
	}
	return pairs, nil
}

// RetryAfter returns the wait that the header Retry-After asks for. Besides the standard forms it
// reads fractions, units, Unix times and repeated values. A time is compared with date, the header
// Date of the same answer, because both are from one clock.
func RetryAfter(text, date string, now time.Time) (wait time.Duration, ok bool) {
	if sent, err := Time(date); err == nil {
		now = sent
	}
	text = strings.Trim(words(text), `"`)
	if first, _, repeated := strings.Cut(text, "GMT,"); repeated { // a proxy has joined two headers
		text = first
	}
	if at, err := Time(text); err == nil {
		return max(0, at.Sub(now)), true
	}
	if end := strings.IndexAny(text, ",;"); end >= 0 {
		text = text[:end]
	}
	if n, err := Float(text); err == nil {
		if strings.ContainsAny(text, "eE") {
			return 0, false
		}
		for _, unix := range []float64{n, n / 1000} { // seconds or milliseconds
			if ahead := unix - float64(now.UnixMilli())/1000; unix > 1e9 && math.Abs(ahead) < (365*day).Seconds() {
				return max(0, time.Duration(ahead*float64(time.Second))), true
			}
		}
	}
	wait, err := Seconds(text)
	switch {
	case strings.HasPrefix(text, "-") || wait < 0:
		return 0, false
	case errors.Is(err, errTooLong):
		return math.MaxInt64, true
	}
	return wait, err == nil
}
