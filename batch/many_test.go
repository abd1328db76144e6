package batch_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// listing is a member that leads to one slow photo.
type listing struct{ Album string }

// Two imports have two listings each, and one call of OnMany gets all four. Neither import may end before its photos.
func TestACallWithTheMembersOfTwoBatches(t *testing.T) {
	t.Parallel()
	type addition = func(ctx context.Context, st store.Store, tx waybill.Tx, photos []int64) error
	addToCurrent := func(ctx context.Context, st store.Store, tx waybill.Tx, photos []int64) error {
		return batch.AddToCurrent(ctx, st, tx, photos...)
	}
	nest := func(ctx context.Context, st store.Store, tx waybill.Tx, photos []int64) error {
		_, err := batch.Start(ctx, st, tx, photo{"cover"}, photos, batch.Options{Nested: true})
		return err
	}
	for name, c := range map[string]struct {
		add            addition
		narrow, except bool
		calls          string
	}{
		"AddToCurrent":                  {add: addToCurrent, calls: "[4 2 2]"},
		"AddToCurrent and Except":       {add: addToCurrent, except: true, calls: "[4 2 2]"},
		"AddToCurrent for each event":   {add: addToCurrent, narrow: true, calls: "[4]"},
		"a nested batch":                {add: nest, calls: "[4 2 2]"},
		"a nested batch for each event": {add: nest, narrow: true, calls: "[4]"},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, func(b *testBundle) {
				var calls []int
				reg := b.gallery()
				waybill.Declare[listing](reg, "listing")
				waybill.OnMany(reg, "import", func(ctx context.Context, listings []listing) error {
					b.mu.Lock()
					calls = append(calls, len(listings))
					b.mu.Unlock()
					st, failed := store.From(ctx), map[int]error{}
					for i, d := range waybill.DeliveriesFrom(ctx) {
						own := ctx
						if c.narrow {
							own = d.Context(ctx, nil)
						}
						failed[i] = inTx(own, st, func(tx waybill.Tx) error {
							photos, err := fire(own, st, tx, photo{"slow"})
							if err != nil {
								return err
							}
							return c.add(own, st, tx, photos)
						})
						if failed[i] != nil && !c.except {
							return failed[i]
						} else if failed[i] != nil {
							failed[i] = errors.New(failed[i].Error()) // as %v does
						}
					}
					return waybill.Except(ctx, failed)
				}, waybill.Options{MaxAttempts: 1})
				st := b.db.Open(reg)
				b.start(st, album{"a"}, batch.Options{}, listing{"a"}, listing{"a"})
				b.start(st, album{"b"}, batch.Options{}, listing{"b"}, listing{"b"})
				stop := b.run(st)
				b.after(8 * time.Second)
				b.after(20*time.Second, "a 4/0/0", "b 4/0/0")
				stop()
				b.equal("sizes of the calls", fmt.Sprint(calls), c.calls)
				b.equal("warned", len(b.log.Lines("WARN", "belong to different batches", "DeliveriesFrom")) > 0, !c.narrow)
			})
		})
	}
}

func TestACallWithTwoCompletionEvents(t *testing.T) {
	t.Parallel()
	for name, narrow := range map[string]bool{"the call's context": false, "each event's context": true} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, stores.SQLite(t))
			reg := events()
			waybill.On(reg, "resize", b.resize)
			waybill.OnMany(reg, "publish", func(ctx context.Context, albums []album) error {
				for i, d := range waybill.DeliveriesFrom(ctx) {
					own := ctx
					if narrow {
						own = d.Context(ctx, nil)
					}
					if _, found := batch.ResultFrom(own); found { // otherwise it does nothing, and reports a success
						_ = b.publish(own, albums[i])
					} else if ctx.Err() == nil {
						t.Error("the receiver can continue without a result")
					}
				}
				return nil
			}, waybill.Options{Delay: 10 * time.Second, MaxAttempts: 1})
			st := b.db.Open(reg)
			b.start(st, album{"a"}, batch.Options{}, photo{"good"})
			b.start(st, album{"b"}, batch.Options{}, photo{"broken"})
			b.run(st)
			b.after(20*time.Second, "a 1/0/0", "b 0/1/0")
			if warned := len(b.log.Lines("WARN", "ResultFrom", "DeliveriesFrom")) > 0; warned == narrow {
				t.Errorf("warned: %t", warned)
			}
		})
	}
}

// An operator retries a member of an ended batch, which then shares its call with an older event of no batch.
func TestARetriedMemberAddsToItsBatchFromTheMiddleOfACall(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t))
		var id int64
		added := make(chan error, 10)
		reg := b.gallery()
		waybill.Declare[listing](reg, "listing")
		waybill.OnMany(reg, "import", func(ctx context.Context, listings []listing) error {
			if len(listings) == 1 {
				return waybill.Permanent(fmt.Errorf("listing %s is missing", listings[0].Album))
			}
			st := store.From(ctx)
			added <- inTx(ctx, st, func(tx waybill.Tx) error {
				return batch.Add(ctx, st, tx, id, must(fire(ctx, st, tx, photo{"late"}))(b)...)
			})
			return nil
		}, waybill.Options{MaxAttempts: 1})
		st := b.db.Open(reg)
		stop := b.run(st)
		must(st.FireAll(t.Context(), listing{"none"}))(b)
		time.Sleep(2 * time.Second)
		id, _ = b.start(st, album{"a"}, batch.Options{}, listing{"a"})
		b.after(5*time.Second, "a 0/1/0")
		stop()
		if _, _, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "import", Status: waybill.Failed}, byAnn); err != nil {
			t.Fatal(err)
		}
		b.run(st)
		time.Sleep(5 * time.Second)
		if len(added) != 1 {
			t.Fatalf("%d calls had both events", len(added))
		}
		if err := <-added; err != nil {
			t.Error(err)
		}
	})
}
