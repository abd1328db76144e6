//go:build system || soak

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/store"
)

const (
	operatorGap = 100 * time.Millisecond
	// strandedAfter is far above a lease, and far below the hour after which a claim looks at a blocked key.
	strandedAfter = time.Minute
)

// operate resolves failed deliveries until all are settled. It does its other work only until the
// faults end, because that work could move a stranded key again.
func (b *bankBundle) operate(ctx, faulty context.Context) error {
	chores := []func(context.Context) error{b.lowerLimit, b.cancelPending, b.pause, b.retryPending}
	last, moved := int64(0), time.Now()
	for n := 0; ; n++ {
		calm := faulty.Err() != nil
		err := b.resolveFailed(ctx)
		if !calm && (n < len(chores) || n%3 == 0) {
			err = errors.Join(err, chores[n%len(chores)](ctx))
		}
		owed, countErr := b.countOwed(ctx)
		switch {
		case err != nil || countErr != nil:
			return fmt.Errorf("operate: %w", errors.Join(err, countErr))
		case calm && owed == 0:
			return nil
		case owed != last:
			last, moved = owed, time.Now()
		case time.Since(moved) > strandedAfter:
			flows, err := flowrows.TableOf(b.st).Flows(ctx)
			return errors.Join(fmt.Errorf("%d deliveries have not moved for %s: %+v", owed, strandedAfter, flows), err)
		}
		time.Sleep(operatorGap)
	}
}

func (b *bankBundle) resolveFailed(ctx context.Context) error {
	found, err := b.st.Deliveries(ctx, store.Filter{Status: waybill.Failed})
	for _, d := range found {
		if rand.IntN(3) == 0 {
			err = errors.Join(err, b.cancel(ctx, d))
			continue
		}
		b.record.add(entry{Kind: retrying, Receiver: d.Receiver, Event: d.EventID})
		n, retryErr := b.st.Retry(ctx, store.Filter{IDs: []int64{d.ID}})
		b.tally("retries", n)
		err = errors.Join(err, retryErr)
	}
	return err
}

func (b *bankBundle) cancel(ctx context.Context, d store.Delivery) error {
	b.record.add(entry{Kind: cancelling, Receiver: d.Receiver, Event: d.EventID})
	n, _, err := b.st.Cancel(ctx, store.Filter{IDs: []int64{d.ID}, Status: d.Status})
	b.tally("cancels", n)
	b.mu.Lock()
	defer b.mu.Unlock()
	if n > 0 {
		b.cancelled[deliveryOf{d.Receiver, d.EventID}] = true
	}
	return err
}

func (b *bankBundle) pendingOfAnyKey() store.Filter {
	return store.Filter{Receiver: "ledger", Target: strconv.Itoa(rand.IntN(b.keys)), Status: waybill.Pending}
}

// cancelPending cancels the delivery that a relay would claim next.
func (b *bankBundle) cancelPending(ctx context.Context) error {
	found, err := b.st.Deliveries(ctx, b.pendingOfAnyKey())
	if err != nil || len(found) == 0 {
		return err
	}
	return b.cancel(ctx, found[len(found)-1])
}

// retryPending ends a backoff. The rows behind it must keep waiting.
func (b *bankBundle) retryPending(ctx context.Context) error {
	_, err := b.st.Retry(ctx, b.pendingOfAnyKey())
	return err
}

// pause makes workers release the queued rows.
func (b *bankBundle) pause(ctx context.Context) error {
	receiver := []string{"ledger", "feed", "cache", "export", "mail"}[rand.IntN(5)]
	b.tally("pauses", 1)
	_, err := b.st.Pause(ctx, store.PauseRequest{Lane: waybill.DefaultLane, Receiver: receiver, For: operatorGap, By: "test"})
	return err
}

// lowerLimit stays within the declared limits, because the audit knows only those.
func (b *bankBundle) lowerLimit(ctx context.Context) error {
	concurrency, one, rate, burst := 100+rand.IntN(400), 1, 40.0, 3
	setting := []flow.Setting{
		{Receiver: "ledger", Scope: flow.Receiver, Concurrency: &concurrency},
		{Receiver: "feed", Scope: flow.Receiver, Concurrency: &concurrency},
		{Receiver: "export", Scope: flow.OneKey, Target: "1", Concurrency: &one},
		{Receiver: "mail", Scope: flow.Receiver, Rate: &rate, Burst: &burst},
	}[rand.IntN(4)]
	if rand.IntN(3) == 0 {
		setting = flow.Setting{Receiver: setting.Receiver, Scope: setting.Scope, Target: setting.Target, Reset: true}
	}
	b.tally("changes of limits", 1)
	return flowrows.TableOf(b.st).SetLimit(ctx, setting)
}
