// Package brief marks a reading of lanes that does not need the claimed rows. The mark is in the
// context, so it also passes a wrapped store.
package brief

import "context"

type key struct{}

// With lets store.Store.Lane answer with Pauses and DueIn only.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether the context is from With.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
