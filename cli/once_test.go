package cli

import "testing"

func TestOnceRunsTheBacklogOfAnOrderedKey(t *testing.T) {
	t.Parallel()
	b := setup(t, "receivers: [{key: a, event: x, exec: ['true'], flow: {by: id, ordered: true}}]")
	for range 3 {
		b.succeeds("fire", "x", "--payload", `{"id": 1}`)
	}
	if got := b.succeeds("relay", "--once", "--backend", "local:").out; got != "succeeded: 3\n" {
		t.Errorf("got %q, want 3 successes", got)
	}
}
