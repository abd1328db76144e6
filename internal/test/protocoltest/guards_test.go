package protocoltest

import (
	"context"
	"testing"

	"pgregory.net/rapid"
)

// mustHappen lists situations that must occur in the random scenarios.
var mustHappen = []string{
	"the clock was set back during a run", "the clock was set back during a transaction",
	"two workers tried to take a row at once", "two acks of a run overlapped", "a replay ran during an ack",
	"a delivery was cancelled", "an operator tried to cancel a claimed delivery", "a delivery came back from the history",
	"a message was sent again under its claim", "a message was sent again under a new claim",
}

func TestStoreWithAllGuards(t *testing.T) {
	seen := map[string]int{}
	left := func() []string { return filter(mustHappen, func(what string) bool { return seen[what] == 0 }) }
	for round := 0; round == 0 || (round < 40 && len(left()) > 0 && !t.Failed()); round++ {
		check(t, checksInMemory, func(rt *rapid.T, ctx context.Context) {
			for what, n := range scenario(rt, ctx, openMemory(t)).seen {
				seen[what] += n
			}
		})
	}
	t.Logf("%v", seen)
	if len(left()) > 0 && !given["rapid.checks"] && !given["rapid.failfile"] {
		t.Errorf("these never happened: %v", left())
	}
}
