package hint

import (
	"testing"
)

func TestWithKeepsOtherHintsAndLeavesItsParent(t *testing.T) {
	parent := With(t.Context(), func(h *Hints) { h.Roles = &Roles{} })
	child := With(parent, func(h *Hints) { h.Stopping = make(chan struct{}) })
	if got := From(child); got.Roles == nil || got.Stopping == nil || From(parent).Stopping != nil {
		t.Errorf("the child has %+v, and the parent %+v", got, From(parent))
	}
}

func TestReceiverGetsNoHintsForTheWorkersCalls(t *testing.T) {
	ctx := With(t.Context(), func(h *Hints) { h.Roles = &Roles{} })
	got := From(ForReceiver(ctx, make(chan struct{})))
	if got.Roles != nil || got.Stopping == nil {
		t.Errorf("got %+v, want only Stopping", got)
	}
}
