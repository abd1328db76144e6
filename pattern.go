package waybill

import (
	"strings"

	"github.com/waybill-go/waybill/internal/stored"
)

// matches reports whether a name is a pattern that includes an event. Each * stands
// for any text. Of Waybill's own events, a pattern can include only waybill.action, and must begin
// with "waybill." for that.
func matches(name, event string) bool {
	first, pattern, isPattern := strings.Cut(name, "*")
	if !isPattern {
		return false
	}
	asksForActions := event == stored.ActionEvent && strings.HasPrefix(first, stored.OwnPrefix)
	if strings.HasPrefix(event, stored.OwnPrefix) && !asksForActions {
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
