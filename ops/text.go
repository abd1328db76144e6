package ops

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// Clock is plumbing for the commands and the dashboard. It formats a time for people, with the date unless that is
// today.
func Clock(at, now time.Time) string {
	at, now = at.UTC(), now.UTC()
	if at.Format(time.DateOnly) == now.Format(time.DateOnly) {
		return at.Format(time.TimeOnly)
	}
	return at.Format(time.DateTime)
}

// Span is plumbing for the commands and the dashboard. It formats a duration for people, as in "232 ms" or "3 days".
func Span(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d/time.Millisecond)
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

// Bytes is plumbing for the commands and the dashboard. It formats a number of bytes for people, as in "4.2 MB".
func Bytes(n int64) string {
	value, units := float64(n), []string{"B", "kB", "MB", "GB", "TB"}
	for value >= 1000 && len(units) > 1 {
		value, units = value/1000, units[1:]
	}
	if value < 10 && units[0] != "B" {
		return fmt.Sprintf("%.1f %s", value, units[0])
	}
	return fmt.Sprintf("%.0f %s", value, units[0])
}

const briefLength = 200

// Brief is plumbing for the commands and the dashboard. It returns the beginning of a text as one line.
func Brief(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if utf8.RuneCountInString(text) <= briefLength {
		return text
	}
	return string([]rune(text)[:briefLength-1]) + "…"
}

// ProcessName is plumbing for the commands and the dashboard. It returns the id of a process without its random
// part.
func ProcessName(id string) string {
	if i := strings.LastIndexByte(id, ':'); i > 0 {
		return id[:i]
	}
	return id
}

var ordinals = []string{"first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth"}

// nth returns "first attempt", or "attempt 11".
func nth(attempt int) string {
	if attempt >= 1 && attempt <= len(ordinals) {
		return ordinals[attempt-1] + " attempt"
	}
	return fmt.Sprintf("attempt %d", attempt)
}

const namesShown = 5

// names lists names, as in "a, b and c". It shortens long lists.
func names(all []string) string {
	shown := slices.Clone(all[:min(len(all), namesShown)])
	if more := len(all) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("%d more", more))
	}
	if last := len(shown) - 1; last > 0 {
		return strings.Join(shown[:last], ", ") + " and " + shown[last]
	}
	return strings.Join(shown, "")
}

// single returns the only name, or "".
func single(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return ""
}

func (r *Report) clock(at time.Time) string { return Clock(at, r.At) }

func (r *Report) utc(at time.Time) string { return r.clock(at) + " UTC" }

// keyName names a key in a sentence.
func keyName(target string) string { return "key " + Brief(target) }

func listOr(parts []string, empty string) string {
	if len(parts) == 0 {
		return empty
	}
	return strings.Join(parts, ", ")
}
