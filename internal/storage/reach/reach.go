// Package reach says how far the stores look for deliveries, so that commands can tell users what a search has left out.
package reach

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Deliveries is how many of the newest settled deliveries, or attempts, a search in PostgreSQL or MySQL reads if it has
// neither a time nor an index.
const Deliveries = 1_000_000

// HasIndex reports whether an index has the settled deliveries of a filter.
func HasIndex(filter store.Filter) bool {
	return filter.IDs != nil || filter.Events != nil || filter.Batch != 0 || filter.Status == waybill.Failed
}
