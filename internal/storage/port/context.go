package port

import (
	"context"

	"github.com/waybill-go/waybill"
)

type storeKey struct{}

// WithStore returns the context for a run, in which store.From finds st. That has to be a store.Store, which this package
// can't name.
func WithStore(ctx context.Context, st waybill.Rows) context.Context {
	return context.WithValue(ctx, storeKey{}, st)
}

// StoreOf returns what WithStore has added, or nil.
func StoreOf(ctx context.Context) waybill.Rows {
	st, _ := ctx.Value(storeKey{}).(waybill.Rows)
	return st
}
