package storetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// The tests fire an event where an application would write to its own tables.
var transactionCases = []testCase{
	{"commits an outcome together with what the run wrote", func(b *testBundle) {
		b.setup("a")
		for _, o := range outcomes {
			d := b.running()
			before, events := b.row(d.ID), len(b.events())
			b.must(b.runInTransaction(b.Store, d, o.ack, nil))
			b.wantOutcome(before, o.ack, o.counted)
			equal(b, "events after "+o.name, len(b.events()), events+1)
			_, _, err := b.Store.Cancel(b.ctx, store.Filter{}) // so that the next run is of a new row
			b.must(err)
		}
	}},
	{"rolls back and returns the error of the function", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		broken := errors.New("out of stock")
		b.unchanged(func() {
			if err := b.runInTransaction(b.Store, d, succeeded, broken); err != broken {
				b.Fatalf("got %v, want the error as it is", err)
			}
		})
		equal(b, "events", len(b.events()), 1)
	}},
	{"rolls back after a panic, which goes on", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.unchanged(func() {
			defer func() { equal(b, "panic", recover(), any("boom")) }()
			_ = b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				_, err := in.FireAll(ctx, parcel{})
				b.must(err)
				panic("boom")
			})
			b.Error("Transaction returned")
		})
		b.record(d, succeeded)
	}},
	{"refuses an outcome that lost its claim", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.SetClock(hour)
		equal(b, "claimed again", len(b.expired("a")), 1)
		b.unchanged(func() {
			if err := b.runInTransaction(b.Store, d, succeeded, nil); !errors.Is(err, errLost) {
				b.Fatalf("got %v, want %v", err, errLost)
			}
		})
	}},
	// Otherwise a run that was repeated would commit its writes twice.
	{"refuses an outcome that is already recorded", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.must(b.runInTransaction(b.Store, d, succeeded, nil))
		if err := b.runInTransaction(b.Store, d, succeeded, nil); !errors.Is(err, errLost) {
			b.Fatalf("got %v, want %v", err, errLost)
		}
		equal(b, "events", len(b.events()), 2)
	}},
	{"records one of two runs of a row at the same time", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		errs := make(chan error, 2)
		for _, st := range []store.Store{b.Store, b.second().Store} {
			go func() { errs <- b.runInTransaction(st, d, succeeded, nil) }()
		}
		first, second := <-errs, <-errs
		if (first == nil) == (second == nil) {
			b.Fatalf("got errors %v and %v, want exactly one", first, second)
		}
		equal(b, "events", len(b.events()), 2)
	}},
	// The worker may extend the lease at the same moment. An answer of busy would undo the run.
	{"waits for a row that another session locks for a moment", func(b *testBundle) {
		b.setup("a")
		if !b.RowLocks {
			return
		}
		d := b.running()
		ended := make(chan error, 1)
		b.must(b.second().Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			held, err := in.Extend(ctx, d.Claim(), hour)
			equal(b, "held", valueOf(b, held, err), true)
			go func() { ended <- b.runInTransaction(b.Store, d, succeeded, nil) }()
			select {
			case err := <-ended:
				b.Fatalf("the run ended beside the lock, with error %v", err)
			case <-time.After(100 * time.Millisecond):
			}
			return nil
		}))
		b.must(<-ended)
	}},
	{"commits although the context has ended during the function", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		ctx, cancel := context.WithCancel(b.ctx)
		b.must(b.Store.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.FireAll(ctx, parcel{})
			cancel()
			results, ackErr := in.Ack(context.WithoutCancel(ctx), acksOf([]*waybill.Delivery{d}, succeeded))
			equal(b, "answers", results, []store.AckResult{store.Recorded})
			return errors.Join(err, ackErr)
		}))
		equal(b, "status", b.delivery(d.ID).Status, waybill.Succeeded)
		equal(b, "events", len(b.events()), 2)
	}},
	{"does not begin if the context has ended", func(b *testBundle) {
		b.setup("a")
		ctx, cancel := context.WithCancel(b.ctx)
		cancel()
		wantErr(b, "Transaction", b.Store.Transaction(ctx, "", func(context.Context, any, store.Store) error {
			b.Error("the function was called")
			return nil
		}))
	}},
	{"uses the time of the outcome, not that of the transaction", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		var during time.Time
		b.must(b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.FireAll(ctx, parcel{})
			b.must(err)
			during = b.now()
			_, err = in.Ack(ctx, acksOf([]*waybill.Delivery{d}, succeeded))
			return err
		}))
		if settled := b.delivery(d.ID).SettledAt; settled.Before(during) {
			b.Fatalf("settled at %s, which is before the run ended at %s", settled, during)
		}
	}},
	{"passes a transaction of each type", func(b *testBundle) {
		b.setup("a")
		types := b.Store.Info().TxTypes
		if len(types) == 0 {
			b.Fatal("Info has no TxTypes")
		}
		for _, txType := range append(types, "") {
			b.must(b.Store.Transaction(b.ctx, txType, func(ctx context.Context, tx any, in store.Store) error {
				want := txType
				if want == "" {
					want = types[0]
				}
				got := fmt.Sprintf("%T", tx)
				if want != "pgx.Tx" { // an interface
					equal(b, "type", got, want)
				}
				_, err := in.FireAll(ctx, parcel{})
				return err
			}))
		}
		equal(b, "events", len(b.events()), len(types)+1)
		err := b.Store.Transaction(b.ctx, "*unknown.Tx", func(context.Context, any, store.Store) error {
			b.Error("the function was called")
			return nil
		})
		wantErr(b, "a transaction of an unknown type", err)
	}},
	{"hides its changes until it commits", func(b *testBundle) {
		b.setup("a")
		if !b.RowLocks {
			return
		}
		before := b.parcels(3)
		other := b.second()
		var claimed []store.Claimed
		b.must(b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
			claimed, err = in.Claim(ctx, dueRequest(2))
			b.must(err)
			_, err = in.FireAll(ctx, parcel{})
			equal(b, "rows seen by others", other.rows(), before)
			equal(b, "rows that others can claim", claimedIDs(other.claim(10, "a")), []int64{before[2].ID})
			return err
		}))
		equal(b, "rows afterwards", len(b.rows()), 4)
		equal(b, "taken rows", len(b.take(messagesOf(claimed)...)), 2)
	}},
	{"sees its own changes", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.SetClock(hour)
		b.parcels(1)
		b.must(b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			due, err := in.Claim(ctx, dueRequest(10))
			equal(b, "due rows", len(valueOf(b, due, err)), 1)
			request := dueRequest(10)
			request.Expired = true
			expired, err := in.Claim(ctx, request)
			equal(b, "expired rows", claimedIDs(valueOf(b, expired, err)), []int64{d.ID})
			held, err := in.Extend(ctx, due[0].Message, 2*hour)
			equal(b, "held by the new claim", valueOf(b, held, err), true)
			held, err = in.Extend(ctx, d.Claim(), 2*hour)
			equal(b, "held by the old claim", valueOf(b, held, err), false)
			due, err = in.Claim(ctx, dueRequest(10))
			equal(b, "due rows again", len(due), 0)
			return err
		}))
	}},
	{"never repeats claimed_at on a row within one transaction", func(b *testBundle) {
		b.setup("a")
		b.parcels(1)
		b.must(b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			request, last := dueRequest(1), time.Time{}
			for range 4 {
				request.Lease = 0
				claimed, err := in.Claim(ctx, request)
				equal(b, "rows", len(valueOf(b, claimed, err)), 1)
				if !claimed[0].ClaimedAt.After(last) {
					b.Fatalf("claimed at %s, which is not after %s", claimed[0].ClaimedAt, last)
				}
				last, request.Expired = claimed[0].ClaimedAt, true
			}
			return nil
		}))
	}},
	{"leaves claimed rows pending if it rolls back", func(b *testBundle) {
		b.setup("a")
		b.parcels(3)
		b.unchanged(func() {
			err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				claimed, err := in.Claim(ctx, dueRequest(10))
				equal(b, "rows", len(valueOf(b, claimed, err)), 3)
				return errRollBack
			})
			if err != errRollBack {
				b.Fatal(err)
			}
		})
		equal(b, "rows claimed afterwards", len(b.claim(10, "a")), 3)
	}},
}

var (
	succeeded = store.Ack{Status: waybill.Succeeded}
	errLost   = errors.New("the claim is lost")
)

func dueRequest(limit int) store.ClaimRequest {
	return store.ClaimRequest{Relay: relayID, Receivers: []string{"a"}, Limit: limit, Lease: queueLease}
}

// runInTransaction does what a worker does for a transactional receiver. The receiver
// fires an event and returns fail.
func (b *testBundle) runInTransaction(st store.Store, d *waybill.Delivery, ack store.Ack, fail error) error {
	return st.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		if _, err := in.FireAll(ctx, waybill.Event{Name: "effect", Payload: []byte(`{}`)}); err != nil {
			return err
		}
		if fail != nil {
			return fail
		}
		results, err := in.Ack(ctx, acksOf([]*waybill.Delivery{d}, ack))
		if err == nil && results[0] != store.Recorded {
			err = errLost
		}
		return err
	})
}

// inTransaction is a store that claims, releases and extends in a transaction each time.
type inTransaction struct{ store.Store }

func (s inTransaction) Claim(ctx context.Context, request store.ClaimRequest) (rows []store.Claimed, err error) {
	err = s.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
		rows, err = in.Claim(ctx, request)
		return err
	})
	return rows, err
}

func (s inTransaction) Release(ctx context.Context, request store.ReleaseRequest) (released int, err error) {
	err = s.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
		released, err = in.Release(ctx, request)
		return err
	})
	return released, err
}

func (s inTransaction) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (held bool, err error) {
	err = s.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
		held, err = in.Extend(ctx, claim, lease)
		return err
	})
	return held, err
}

// openInTransaction opens stores of type inTransaction.
func openInTransaction(open Open) Open {
	var wrap func(Harness) Harness
	wrap = func(h Harness) Harness {
		second := h.Second
		h.Store = inTransaction{h.Store}
		h.Second = func(t *testing.T, reg *waybill.Registry, namespace string) Harness {
			return wrap(second(t, reg, namespace))
		}
		return h
	}
	return func(t *testing.T, reg *waybill.Registry) Harness { return wrap(open(t, reg)) }
}
