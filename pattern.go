package waybill

import "strings"

// matches reports whether the receiver's Event is a pattern that includes an event. Each * stands
// for any text. Of Waybill's own events, a pattern can include only waybill.action, and must begin
// with "waybill." for that.
func (r *Receiver) matches(event string) bool {
	const own = "waybill."
	first, pattern, isPattern := strings.Cut(r.Event, "*")
	if !isPattern || r.version > 0 { // a receiver of a Go type can decode only that event
		return false
	}
	if strings.HasPrefix(event, own) && (event != own+"action" || !strings.HasPrefix(first, own)) {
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
