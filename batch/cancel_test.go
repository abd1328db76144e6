package batch_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestCancelledBatchIsQuiet(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		type pageFailed struct{ waybill.Failure }
		reg := b.gallery()
		waybill.Declare[page](reg, "page")
		waybill.Declare[pageFailed](reg, "page.failed")
		waybill.On(reg, "note", func(context.Context, pageFailed) error { return nil })
		var st store.Store
		var undisturbed atomic.Int64
		waybill.On(reg, "fill", func(ctx context.Context, p page) error {
			time.Sleep(5 * time.Second)
			if ctx.Err() == nil {
				undisturbed.Add(1)
			}
			switch p.Number {
			case 1:
				return waybill.RetryAfter(0)
			case 2:
				return waybill.Permanent(errors.New("broken"))
			}
			err := inTx(ctx, st, func(tx waybill.Tx) error { return batch.AddToCurrent(ctx, st, tx) })
			b.equal("the error", []bool{errors.Is(err, batch.ErrCancelled), errors.Is(err, batch.ErrEnded), waybill.IsCancel(err)}, []bool{true, true, true})
			return err
		}, waybill.Options{OnFailure: "page.failed"})
		st = b.db.Open(reg)
		b.run(st)
		id, _ := b.start(st, album{"a"}, plain, page{1}, page{2}, page{3})
		time.Sleep(2 * time.Second)
		must(ops.CancelBatch(b.Context(), st, id, byAnn))(b)
		b.after(6 * time.Second)
		shown := b.shown(st, id)
		b.equal("the end", []any{shown.State, shown.Cancelled, undisturbed.Load()}, []any{"cancelled", int64(3), int64(3)})
		b.equal("failure events", b.db.Count("event WHERE name = 'page.failed'"), 0)
	})
}

func TestSecondCancelCanStillInterrupt(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		st := b.db.Open(b.gallery())
		b.run(st)
		id, _ := b.start(st, album{"a"}, plain, photo{"slow"})
		time.Sleep(2 * time.Second)
		must(ops.CancelBatch(b.Context(), st, id, byAnn))(b)
		must(ops.CancelBatch(b.Context(), st, id, ops.Action{By: "ann", Running: true}))(b)
		b.after(4 * time.Second)
		b.equal("state", b.shown(st, id).State, "cancelled")
	})
}

func TestRelayFinishesAnInterruptedCancel(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		st := b.db.Open(b.gallery())
		id, _ := b.start(st, album{"a"}, plain, later("x"))
		must(batches.TableOf(st).Cancel(b.Context(), id))(b)
		b.equal("look", batches.NewEnder(st, b.logger).Look(b.Context()), nil)
		b.equal("state", b.shown(st, id).State, "cancelled")
	})
}

func TestRunOutsideOfABatchIsToldSo(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		st := b.db.Open(b.gallery())
		_, ids := b.start(st, album{"a"}, batch.Options{Receivers: batch.Only("resize")}, photo{"x"})
		for event, want := range map[int64]string{ids[0]: "add index to the Receivers of batch 1", 99: "does not belong to a batch"} {
			ctx := (&waybill.Delivery{Receiver: "index", Event: &waybill.Event{ID: event}}).Context(b.Context(), nil)
			err := inTx(b.Context(), st, func(tx waybill.Tx) error { return batch.AddToCurrent(ctx, st, tx) })
			b.contains(fmt.Sprint(err), want)
			b.equal("the error", []bool{errors.Is(err, batch.ErrNoBatch), errors.Is(err, batch.ErrEnded), waybill.IsCancel(err)}, []bool{true, true, false})
		}
	})
}
