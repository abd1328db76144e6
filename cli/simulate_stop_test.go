package cli

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

func TestSignalEndsASimulation(t *testing.T) {
	t.Parallel()
	s, err := sizing.Scenario("burst")
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	s.MaxEvents, s.Watch = 1, func(sizing.Sample) {
		interrupt()
		select {
		case <-t.Context().Done():
		case <-time.After(time.Minute):
		}
	}
	if _, err := simulateUntil(ctx, s); !errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v, want that of the signal", err)
	}
}
