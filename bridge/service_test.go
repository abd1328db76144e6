package bridge

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestStagesStopInOrder(t *testing.T) {
	broken := errors.New("broken")
	for _, want := range []error{nil, broken} {
		synctest.Test(t, func(t *testing.T) {
			stopped := make(chan string, 3)
			part := func(name string, stopTakes time.Duration) func(context.Context) error {
				return func(ctx context.Context) error {
					<-ctx.Done()
					time.Sleep(stopTakes)
					stopped <- name
					return nil
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began, fail := time.Now(), func(context.Context) error { return want }
			err := runStages(ctx, stage{part("inbox", 3*time.Second)}, stage{part("worker", 2*time.Second)}, stage{part("outbox", 0), fail})
			if order := []string{<-stopped, <-stopped, <-stopped}; !errors.Is(err, want) || !slices.Equal(order, []string{"inbox", "worker", "outbox"}) {
				t.Errorf("stopped %v with %v, want the error %v", order, err, want)
			}
			if hasWaited := time.Since(began) > time.Hour; hasWaited != (want == nil) {
				t.Errorf("it returned after %s with the error %v", time.Since(began), want)
			}
		})
	}
}
