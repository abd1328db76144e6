package hint

import (
	"testing"
)

func TestWithKeepsOtherHintsAndLeavesItsParent(t *testing.T) {
	parent := With(t.Context(), func(h *Hints) { h.OwnPayloads = true })
	child := With(parent, func(h *Hints) { h.Beside = true })
	if got := From(child); !got.OwnPayloads || !got.Beside || From(parent).Beside {
		t.Errorf("the child has %+v, and the parent %+v", got, From(parent))
	}
}

func TestReceiverGetsNoHintsForTheWorkersCalls(t *testing.T) {
	ctx := With(t.Context(), func(h *Hints) { h.OwnPayloads = true })
	got := From(ForReceiver(ctx, make(chan struct{})))
	if got.OwnPayloads || got.Stopping == nil {
		t.Errorf("got %+v, want only Stopping", got)
	}
}
