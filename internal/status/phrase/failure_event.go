package phrase

import (
	"slices"
	"strings"
)

// AlreadyFired warns that a retry by id doesn't undo failure events. forWhom names the deliveries, as in "it" or
// "3 deliveries". The text is empty if there are no events.
func AlreadyFired(forWhom string, events ...string) string {
	return fired(forWhom, events, ", and a retry won't undo the effects")
}

// AddHandled is how a command includes the deliveries that a retry leaves out.
const AddHandled = "add --handled"

// LeftOut is AlreadyFired for a retry that doesn't name its deliveries. include says how to retry them too.
func LeftOut(forWhom, include string, events ...string) string {
	return fired(forWhom, events, ", so a retry leaves those out unless you "+include)
}

func fired(forWhom string, events []string, consequence string) string {
	names := slices.Compact(slices.Sorted(slices.Values(events)))
	list := Brief(strings.Join(names, ", "))
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "the failure event " + list + " has already fired for " + forWhom + consequence
	}
	return "the failure events " + list + " have already fired for " + forWhom + consequence
}
