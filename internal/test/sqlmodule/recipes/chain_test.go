//go:build system || soak

package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type VideoUploaded struct{ Video int64 }
type VideoEncoded struct{ Video int64 }

func declareVideos(reg *waybill.Registry, encode, publish func(ctx context.Context, video int64) error) {
	waybill.Declare[VideoUploaded](reg, "video.uploaded")
	waybill.Declare[VideoEncoded](reg, "video.encoded")
	step := waybill.Options{OnFailure: "video.failed"}
	waybill.On(reg, "video.encode", func(ctx context.Context, e VideoUploaded) error {
		if err := encode(ctx, e.Video); err != nil {
			return err
		}
		return then(ctx, "publish", VideoEncoded(e))
	}, step)
	waybill.On(reg, "video.publish", func(ctx context.Context, e VideoEncoded) error { return publish(ctx, e.Video) }, step)
}

// then fires the event of the next step once, even if this step runs again.
// If a step fires several events, each needs a different name, or only the first is fired.
func then(ctx context.Context, name string, next any) error {
	once := waybill.Envelope{Event: next, DedupeKey: waybill.DeliveryFrom(ctx).IdempotencyKey() + name}
	if _, err := store.From(ctx).FireAll(ctx, once); !errors.Is(err, waybill.ErrDuplicate) {
		return err
	}
	return nil
}

func TestChainRunsEachNextStepOnce(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var steps seen
		step := func(name string, failsFor int64) func(context.Context, int64) error {
			return func(_ context.Context, video int64) error {
				if steps.add(fmt.Sprint(name, video)) == 1 && video == failsFor {
					return waybill.Permanent(errBroken)
				}
				return nil
			}
		}
		reg := waybill.NewRegistry("shop")
		declareVideos(reg, step("encode", 2), step("publish", 3))
		waybill.Declare[waybill.Failure](reg, "video.failed")
		waybill.On(reg, "video.apologize", func(_ context.Context, f waybill.Failure) error {
			steps.add(f.Receiver + " failed")
			return nil
		})
		b := setup(t, db, reg)
		b.fire(VideoUploaded{1}, VideoUploaded{2}, VideoUploaded{3}, later(VideoUploaded{4}))
		b.cancel("video.encode", waybill.Pending)
		steps.want(t, "encode1", "encode2", "encode3", "publish1", "publish3", "video.encode failed", "video.publish failed")
		time.Sleep(laterBy)
		steps.want(t)
		b.replay("video.encode")
		steps.want(t, "encode1", "encode2", "encode3", "encode4", "publish2", "publish4")
	}, shared)
}

func TestChainContinuesIfARunningStepIsCancelled(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var steps seen
		reg := waybill.NewRegistry("shop")
		encode := func(context.Context, int64) error { time.Sleep(2 * stepWait); return nil }
		declareVideos(reg, encode, func(context.Context, int64) error { steps.add("publish"); return nil })
		waybill.Declare[waybill.Failure](reg, "video.failed")
		waybill.On(reg, "video.apologize", func(context.Context, waybill.Failure) error { return nil })
		b := setup(t, db, reg)
		b.fire(VideoUploaded{1})
		cancelled, busy, err := ops.Cancel(t.Context(), b.store, store.Filter{Receiver: "video.encode"}, byAnn)
		if cancelled != 0 || busy != 1 || err != nil {
			t.Errorf("cancelled %d, and %d are busy: %v", cancelled, busy, err)
		}
		time.Sleep(3 * stepWait)
		steps.want(t, "publish")
	}, shared)
}

func TestStepThatFailsBetweenTwoEventsFiresEachOnce(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var runs, steps seen
		reg := waybill.NewRegistry("shop")
		waybill.Declare[VideoUploaded](reg, "video.uploaded")
		waybill.Declare[VideoEncoded](reg, "video.encoded")
		waybill.On(reg, "video.encode", func(ctx context.Context, _ VideoUploaded) error {
			if err := then(ctx, "small", VideoEncoded{1}); err != nil || runs.add("encode") == 1 {
				return errBroken
			}
			return then(ctx, "large", VideoEncoded{2})
		})
		waybill.On(reg, "video.publish", func(_ context.Context, e VideoEncoded) error {
			steps.add(fmt.Sprint(e.Video))
			return nil
		})
		setup(t, db, reg).fire(VideoUploaded{})
		time.Sleep(3 * stepWait)
		steps.want(t, "1", "2")
	}, shared)
}
