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
	if name = Trim(name); !ok || name == "" {
		return "", "", errHeader
	}
	return name, value, nil
}

// Headers reads one Header, or several as a=1,b=2. In such a list, a pair with a comma needs
// double quotes around it.
func Headers(text string) (map[string]string, error) {
	pairs := []string{text}
	switch {
	case httpHeader.MatchString(Trim(text)):
	case strings.Count(text, "=") > 1:
		lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
		if err != nil || len(lines) != 1 {
			return nil, errHeader
		}
		pairs = lines[0]
	case strings.HasPrefix(text, `"`):
		pairs[0] = strings.Trim(text, `"`)
	}
	headers := map[string]string{}
	for _, pair := range pairs {
		name, value, err := Header(pair)
		if err != nil || len(pairs) > 1 && !strings.Contains(pair, "=") {
			return nil, errHeader
		}
		headers[name] = value
	}
	return headers, nil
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
