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
		return then(ctx, VideoEncoded(e))
	}, step)
	waybill.On(reg, "video.publish", func(ctx context.Context, e VideoEncoded) error { return publish(ctx, e.Video) }, step)
}

// then fires the event of the next step once, even if this step runs again.
func then(ctx context.Context, next any) error {
	once := waybill.Envelope{Event: next, DedupeKey: waybill.DeliveryFrom(ctx).IdempotencyKey()}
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
		reg := waybill.NewRegistry()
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
