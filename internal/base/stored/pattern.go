package stored

import "strings"

// Matches reports whether a name is a pattern that includes an event. Each * stands
// for any text. Of Waybill's own events, a pattern can include only waybill.action, and must begin
// with "waybill." for that.
func Matches(name, event string) bool {
	first, pattern, isPattern := strings.Cut(name, "*")
	if !isPattern {
		return false
	}
	asksForActions := event == ActionEvent && strings.HasPrefix(first, OwnPrefix)
	if strings.HasPrefix(event, OwnPrefix) && !asksForActions {
		return false
	}
	rest, found := strings.CutPrefix(event, first)
	for found {
		part, after, more := strings.Cut(pattern, "*")
		if !more {
			return strings.HasSuffix(rest, part)
		}
		pattern = after
		_, rest, found = strings.Cut(rest, part)
	}
	return false
}

// Overlap reports whether two names or patterns are the same, or one includes the other.
func Overlap(a, b string) bool { return a == b || Matches(a, b) || Matches(b, a) }
