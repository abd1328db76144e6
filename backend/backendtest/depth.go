package backendtest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// depth requires that each value becomes correct or stays unknown. Ready must be known
// while messages wait.
func depth(t *testing.T, b *testBundle) {
	b.awaitDepth(t, "an empty queue", 0, 0)
	messages := b.messages(7)
	b.enqueue(t, messages)
	b.awaitDepth(t, "7 messages", 7, 0)
	finish := make(chan struct{})
	stop := b.consume(t, 3, func(ctx context.Context, message waybill.Message) error {
		<-finish
		return b.handle(ctx, message)
	})
	b.awaitDepth(t, "7 messages and 3 slots", 4, 3)
	close(finish)
	b.awaitAll(t, messages)
	b.awaitDepth(t, "an idle worker", 0, 0)
	stop()
}

func (b *testBundle) depth(ctx context.Context, timeout time.Duration) (backend.Depth, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.Backend.(backend.Depther).Depth(ctx, b.Queue)
}

func (b *testBundle) awaitDepth(t *testing.T, with string, ready, running int) {
	t.Helper()
	var wrong error
	defer func() {
		if t.Failed() && wrong != nil {
			t.Logf("depth with %s: %v", with, wrong)
		}
	}()
	poll.Until(t, "the correct depth with "+with, func() bool {
		var depth backend.Depth
		err := patiently(t, func() (err error) {
			depth, err = b.depth(t.Context(), 10*time.Second)
			return err
		})
		if err != nil {
			t.Fatalf("depth with %s: %v", with, err)
		}
		wrong = errors.Join(
			wantCount("ready", depth.Ready, ready, ready > 0),
			wantCount("running", depth.Running, running, false),
			wantOldest(depth.Oldest, ready),
		)
		return wrong == nil
	})
}

func wantCount(name string, got *int, want int, required bool) error {
	switch {
	case got == nil && required:
		return fmt.Errorf("%s is unknown, want %d", name, want)
	case got != nil && *got != want:
		return fmt.Errorf("%s is %d, want %d", name, *got, want)
	}
	return nil
}

func wantOldest(got *time.Duration, ready int) error {
	if got != nil && (*got < 0 || *got > 2*time.Minute || (ready == 0 && *got != 0)) {
		return fmt.Errorf("the oldest of %d messages has waited %s", ready, *got)
	}
	return nil
}

// depthHung requires an error at the deadline, without values.
func depthHung(t *testing.T, b *testBundle) {
	b.enqueue(t, b.messages(3))
	release := b.Hang(t)
	var depth backend.Depth
	var err error
	wantPrompt(t, "depth", func(timeout time.Duration) { depth, err = b.depth(t.Context(), timeout) })
	wantUnknown(t, depth, err)
	release()
	b.awaitDepthAgain(t)
}

func depthDown(t *testing.T, b *testBundle) {
	b.enqueue(t, b.messages(3))
	up := b.Down(t)
	depth, err := b.depth(t.Context(), 10*time.Second)
	wantUnknown(t, depth, err)
	up()
	b.awaitDepthAgain(t)
}

func wantUnknown(t *testing.T, depth backend.Depth, err error) {
	t.Helper()
	if err == nil {
		t.Error("no error, although the server did not answer")
	}
	if depth != (backend.Depth{}) {
		t.Errorf("depth %+v, although the server did not answer", depth)
	}
}

func (b *testBundle) awaitDepthAgain(t *testing.T) {
	t.Helper()
	poll.Until(t, "the depth after the failure", func() bool {
		depth, err := b.depth(t.Context(), 10*time.Second)
		return err == nil && wantCount("ready", depth.Ready, 3, true) == nil
	})
}
