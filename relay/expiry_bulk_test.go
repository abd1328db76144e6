package relay

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// staleLane has a receiver "code" whose deliveries expire after a minute, and a receiver "mail" without an expiry.
type staleLane struct {
	*testBundle
	st store.Store
}

func newStaleLane(t *testing.T, db *stores.Database, flow *waybill.Flow) staleLane {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[code](reg, "code")
	waybill.Declare[letter](reg, "letter")
	waybill.On(reg, "code", func(context.Context, code) error { return nil }, waybill.Options{ExpiresAfter: time.Minute, Flow: flow})
	waybill.On(reg, "mail", func(context.Context, letter) error { return nil })
	return staleLane{&testBundle{T: t, queue: &testQueue{signal: make(chan struct{}, 1)}}, db.Open(reg)}
}

type (
	code   struct{}
	letter struct{}
)

var inOrder = &waybill.Flow{Key: waybill.KeyOf(func(code) string { return "user" }), Ordered: true}

func (l staleLane) fireAll(n int, event any) {
	l.Helper()
	if _, err := l.st.FireAll(l.Context(), slices.Repeat([]any{event}, n)...); err != nil {
		l.Fatal(err)
	}
}

func TestDroppingDoesNotWaitForTheApplicationsTransactions(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "mysql", func(t *testing.T) {
		db := stores.MySQL(t)
		l := newStaleLane(t, db, nil)
		l.fireAll(1, code{})
		db.Advance(time.Minute)
		r := l.new(Config{Store: l.st})
		l.once(r, 0, 0)
		l.fireAll(1, letter{})

		ctx, finish := context.WithCancel(t.Context())
		var open sync.WaitGroup
		defer open.Wait()
		defer finish()
		for range 8 { // more than the pool has
			open.Go(func() {
				_ = l.st.Transaction(ctx, "", func(context.Context, any, store.Store) error { <-ctx.Done(); return nil })
			})
		}
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		_, err := r.pollAll(t.Context(), 1) // the services of Once need a transaction too
		if waited := time.Since(began); err != nil || l.queue.depth() != 1 || waited > time.Second {
			t.Errorf("enqueued %d mails after %s (%v), want 1 within a second", l.queue.depth(), waited, err)
		}
	})
}

func TestOtherReceiversRunDuringALargeDrop(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "sqlite", func(t *testing.T) {
		db := stores.SQLite(t)
		l := newStaleLane(t, db, &waybill.Flow{Limit: waybill.Limit{Concurrency: 1}})
		l.fireAll(2000, code{})
		db.Advance(time.Minute)
		const mailAfter = 200
		expired, waitedFor := 0, 0
		l.queue.answers(func(context.Context, []waybill.Message) error { waitedFor = expired - mailAfter; return nil })
		l.once(l.new(Config{Store: l.st, Hooks: Hooks{Expired: func(string, store.Claimed) {
			if expired++; expired == mailAfter {
				l.fireAll(1, letter{})
			}
		}}}), 0, 1)
		if expired != 2000 || waitedFor > 1200 {
			t.Errorf("the mail has waited for %d of %d cancellations, want at most two claims' worth", waitedFor, expired)
		}
	})
}

func TestDroppedRowsDoNotUseUpTheLimitOfOnce(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "sqlite", func(t *testing.T) {
		db := stores.SQLite(t)
		l := newStaleLane(t, db, inOrder)
		l.fireAll(60, code{})
		db.Advance(time.Minute)
		l.fireAll(60, letter{})
		l.once(l.new(Config{Store: l.st, BatchSize: 10}), 50, 50)
	})
}

func TestCrashingDeliveryFailsWhileOthersAreDropped(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		l := newStaleLane(t, db, inOrder)
		l.fireAll(2, code{})
		r := l.new(Config{Store: l.st})
		l.once(r, 0, 1)
		db.Exec(`UPDATE #delivery SET starts = 100 WHERE status = 'claimed'`)
		db.Advance(24 * time.Hour)
		l.fireAll(1, code{})
		r.expiry.receivers["code"].droppedAt = time.Now() // as after an expiry of another key
		l.once(r, 0, 0)
		if failed := db.Count("history WHERE outcome = 'failed'"); failed != 1 {
			t.Errorf("%d deliveries have failed, want the one that crashes workers", failed)
		}
	})
}
