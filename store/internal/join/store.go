package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// Store applies the rule to a store's methods that a program can call to write. The steps of relays and workers never
// join a transaction.
type Store struct{ store.Store }

// joined calls f with the store that is right for the context.
func joined[T any](
	ctx context.Context, s Store, what string, f func(context.Context, store.Store) (T, error),
) (none T, _ error) {
	ctx, in, leave, err := s.Join(ctx)
	defer leave()
	if err != nil {
		return none, fmt.Errorf("%s: %w", what, err)
	}
	return f(ctx, cmp.Or(in, s.Store).Origin())
}

func (s Store) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	return joined(ctx, s, "fire", func(ctx context.Context, in store.Store) ([]int64, error) {
		return in.FireAll(ctx, events...)
	})
}

func (s Store) Cancel(ctx context.Context, filter store.Filter) (cancelled, busy int, err error) {
	cancelled, err = joined(ctx, s, "cancel", func(ctx context.Context, in store.Store) (n int, err error) {
		n, busy, err = in.Cancel(ctx, filter)
		return n, err
	})
	return cancelled, busy, err
}

func (s Store) Retry(ctx context.Context, filter store.Filter) (int, error) {
	return joined(ctx, s, "retry", func(ctx context.Context, in store.Store) (int, error) { return in.Retry(ctx, filter) })
}

func (s Store) Replay(ctx context.Context, receiver string, filter store.EventFilter) (int, error) {
	return joined(ctx, s, "replay", func(ctx context.Context, in store.Store) (int, error) {
		return in.Replay(ctx, receiver, filter)
	})
}

func (s Store) Prune(ctx context.Context, request store.PruneRequest) (store.Pruned, error) {
	return joined(ctx, s, "prune", func(ctx context.Context, in store.Store) (store.Pruned, error) {
		return in.Prune(ctx, request)
	})
}

func (s Store) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	return joined(ctx, s, "pause", func(ctx context.Context, in store.Store) (store.Pause, error) {
		return in.Pause(ctx, request)
	})
}

func (s Store) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	return joined(ctx, s, "resume", func(ctx context.Context, in store.Store) (bool, error) {
		return in.Resume(ctx, lane, receiver)
	})
}

type txFunc = func(ctx context.Context, tx any, in store.Store) error

func (s Store) Transaction(ctx context.Context, txType string, f txFunc) error {
	switch {
	case txType != "":
		return s.forReceiver(ctx, txType, f)
	case relayed.From(ctx).OwnTransaction:
		return s.Store.Transaction(ctx, "", f)
	}
	_, err := joined(ctx, s, "begin a transaction", func(ctx context.Context, in store.Store) (any, error) {
		return nil, in.Transaction(ctx, "", f)
	})
	return err
}

// forReceiver adds the new transaction to the context of f.
func (s Store) forReceiver(ctx context.Context, txType string, f txFunc) error {
	link, isCommitted := &txchain.Link{OfReceiver: true}, false
	defer func() { link.End(isCommitted) }() // even after a panic
	err := s.Store.Transaction(ctx, txType, func(ctx context.Context, tx any, in store.Store) error {
		link.Context = ctx
		link.Tx, link.Pool = in.BoundTx()
		turnOf(link)
		return link.Run(func(ctx context.Context) error { return f(ctx, tx, in) })
	})
	isCommitted = err == nil
	return err
}

var errOpenTx = errors.New("this call commits on its own, but its context has an open transaction: " +
	"use that transaction, or pass waybill.WithTx(ctx, nil) if the work should survive a rollback")

// LeaveTx is described at store.Store. ofTest is the transaction of a test whose store has no pool. That store can't leave
// it, but refuses the same calls as one in production.
func LeaveTx(ctx context.Context, st store.Store, ofTest waybill.Tx) (context.Context, error) {
	if st.InTransaction() && ofTest == nil {
		return ctx, nil
	}
	for link := range txchain.Links(ctx) {
		tx := link.Tx.(waybill.Tx)
		isTests := link.OfTest || (ofTest != nil && link.Pool == nil && Handle(tx) == Handle(ofTest))
		isOver := link.IsCommitted() || link.IsRolledBack() || (link.Pool == nil && isClosed(tx))
		if !isOver && !isTests {
			return ctx, errOpenTx
		}
	}
	return txchain.Leave(ctx), nil
}

// FireNow is that of each store.
func FireNow(ctx context.Context, st store.Store, event any) (int64, error) {
	ctx, err := st.LeaveTx(ctx)
	if err != nil {
		return 0, fmt.Errorf("fire %T: %w", event, err)
	}
	return port.FirstID(st.FireAll(ctx, event))
}
