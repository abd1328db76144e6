// Package many has what a worker and a receiver of waybill.OnMany exchange. Middleware sits between the two, and its
// signature only has room for one delivery and one error.
package many

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

type deliveriesKey struct{}

// With returns a context with all deliveries of a call. D is waybill.Delivery, whose package imports this one.
func With[D any](ctx context.Context, deliveries []*D) context.Context {
	return context.WithValue(ctx, deliveriesKey{}, deliveries)
}

// From returns a copy of the list that With was given, or nil.
func From[D any](ctx context.Context) []*D {
	deliveries, _ := ctx.Value(deliveriesKey{}).([]*D)
	return slices.Clone(deliveries)
}

// Failures is the error of a call in which only some deliveries have failed.
type Failures struct {
	ByIndex map[int]error // never empty
}

// First returns the lowest index.
func (f *Failures) First() int { return slices.Min(slices.Collect(maps.Keys(f.ByIndex))) }

func (f *Failures) Error() string {
	return fmt.Sprintf("%d of the call's events failed, the first at index %d: %v", len(f.ByIndex), f.First(), f.ByIndex[f.First()])
}
