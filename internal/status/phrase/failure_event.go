package phrase

import (
	"slices"
	"strings"
)

// AlreadyFired warns that a retry doesn't undo failure events. forWhom names the deliveries, as in "it" or
// "3 deliveries". Names can repeat, and the result is empty if there are none.
func AlreadyFired(forWhom string, events ...string) string {
	names := slices.Compact(slices.Sorted(slices.Values(events)))
	list := Brief(strings.Join(names, ", "))
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "the failure event " + list + " has already fired for " + forWhom + ", and a retry won't undo its effects"
	}
	return "the failure events " + list + " have already fired for " + forWhom + ", and a retry won't undo their effects"
}
