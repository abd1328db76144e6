package batch_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (b *testBundle) retries(st store.Store, filter store.Filter, want int) {
	b.Helper()
	b.equal("retried", must(retriedOnly(ops.Retry(b.Context(), st, filter, byAnn)))(b), want)
}

// Each part fires the next one in another way, and the last one needs to belong to the batch too.
func TestRepairedMemberContinuesAfterTheEnd(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		type part struct{ Number int }
		reg := b.gallery()
		waybill.Declare[part](reg, "part")
		waybill.On(reg, "fill", func(ctx context.Context, p part) error {
			if err := b.resize(ctx, photo{"broken"}); err != nil {
				return err
			}
			st := store.From(ctx)
			return inTx(ctx, st, func(tx waybill.Tx) (err error) {
				switch p.Number {
				case 1:
					return batch.AddToCurrent(ctx, st, tx, must(fire(ctx, st, tx, part{2}))(b)...)
				case 2:
					b.equal("another batch has ended", errors.Is(batch.Add(ctx, st, tx, 2), batch.ErrEnded), true)
					return batch.Add(ctx, st, tx, 1, must(fire(ctx, st, tx, part{3}))(b)...)
				case 3:
					_, err = batch.Start(ctx, st, tx, part{4}, nil, batch.Options{Nested: true})
					return err
				}
				return batch.AddToCurrent(ctx, st, tx, must(fire(ctx, st, tx, photo{"last"}))(b)...)
			})
		})
		st := b.db.Open(reg)
		id, _ := b.start(st, album{"a"}, plain, part{1})
		b.start(st, album{"other"}, plain)
		b.run(st)
		b.after(3*time.Second, "a 0/1/0", "other 0/0/0")
		b.repair()
		b.retries(st, store.Filter{Batch: id}, 1)
		b.after(7*time.Second, "a 0/1/0", "other 0/0/0")
		b.equal("succeeded", must(st.Matching(b.Context(), store.CountRequest{Filter: store.Filter{Batch: id, Status: waybill.Succeeded}}))(b), 5)
	})
}

// Each step fails for as long as its batch has failures. Photos are deleted as early as possible.
func TestRepairATreeWithOneRetry(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		reg := events()
		reg.SetRetention("photo", 0, waybill.WhenSettled)
		waybill.On(reg, "resize", func(ctx context.Context, p photo) error {
			time.Sleep(time.Second) // the steps run again before the photos have finished
			return b.resize(ctx, p)
		})
		waybill.On(reg, "publish", func(ctx context.Context, a album) error {
			if result, _ := batch.ResultFrom(ctx); result.Failed > 0 {
				return waybill.RetryAfter(2 * time.Second)
			}
			return b.publish(ctx, a)
		}, waybill.Options{MaxAttempts: 4})
		ctx, st := b.Context(), b.withFolders(reg)
		b.run(st)
		inner := folder{Name: "inner", Photos: []photo{{"x"}, {"broken1"}, {"broken2"}}}
		id, _ := b.start(st, album{"outer"}, batch.Options{WaitForFailed: true}, folder{Name: "middle", Folders: []folder{inner}})
		b.start(st, album{"other"}, plain, photo{"broken3"})
		b.after(25 * time.Second)
		must(ops.Prune(ctx, st, store.DefaultKeep, 0, byAnn))(b)
		b.repair()
		b.retries(st, store.Filter{Batch: id}, 4)
		b.after(12*time.Second, "inner 3/0/0", "middle 2/0/0", "outer 2/0/0")
	})
}

func TestRepairLeavesOtherNestedDeliveriesAlone(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ctx, st := b.Context(), b.withFolders(b.gallery())
		stop := b.run(st)
		photos := folder{Photos: []photo{{"x"}, {"broken"}, {"slow"}}}
		id, _ := b.start(st, album{"outer"}, plain, photos, photos, photo{"broken"})
		b.after(3 * time.Second)
		must(ops.CancelBatch(ctx, st, id+1, byAnn))(b)
		stop()
		b.cancel(st, store.Filter{Batch: id, Status: waybill.Failed})
		b.retries(st, store.Filter{Batch: id, Receiver: "resize", Status: waybill.Succeeded}, 0)
		b.retries(st, store.Filter{Batch: id}, 1)
	})
}

func TestPrunedFailuresDoNotCountAsRepaired(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		st := b.db.Open(b.gallery())
		b.run(st)
		_, ids := b.start(st, album{"a"}, plain, photo{"x"}, photo{"broken"})
		b.after(3*time.Second, "a 1/1/0")
		b.db.Exec(fmt.Sprint("DELETE FROM #batch_member WHERE event_id = ", ids[1]))
		b.retries(st, store.Filter{Receiver: "publish", Status: waybill.Succeeded}, 1)
		b.after(2*time.Second, "a 1/1/0", "a 1/1/0")
	})
}
