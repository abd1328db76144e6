package prune

import (
	"cmp"
	"fmt"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// usualLimit is the default of store.PruneRequest.Limit.
const usualLimit = 1000

// Splitter gets a prune past the events that the database refuses to delete, for example because of an application's
// foreign key or trigger. One such event fails its whole batch, and the error doesn't say which one it is. So the
// Splitter halves the batch until the event is alone, skips it, and then lets the batches grow again.
type Splitter struct {
	Skipped error // says why the first skipped event has stayed
	limit   int   // of the next batch, or 0 for that of the request

	refusals int // so far
}

// Prune deletes the next batch by calling try, which has to roll back after an error.
func (s *Splitter) Prune(request store.PruneRequest, try func(store.PruneRequest) (store.Pruned, error)) (store.Pruned, error) {
	full := cmp.Or(request.Limit, usualLimit)
	if s.limit >= full {
		s.limit = 0
	}
	var first error // inside the caller's transaction, later errors can be mere consequences
	for request.Limit = cmp.Or(s.limit, request.Limit); ; request.Limit = s.limit {
		pruned, err := try(request)
		if !isRefusal(err) {
			s.limit *= 2
			return pruned, err
		}
		first = cmp.Or(first, err)
		s.refusals++
		if request.Limit != 1 {
			s.limit = cmp.Or(request.Limit, full) / 2
			continue
		}
		request.DryRun = true
		due, dryErr := try(request)
		if dryErr != nil || due.Events+due.Payloads == 0 { // no event is at fault
			return store.Pruned{}, first
		}
		s.Skipped = cmp.Or(s.Skipped, fmt.Errorf("event %d has to stay: %w", due.Next, err))
		return store.Pruned{Next: due.Next}, nil
	}
}

func isRefusal(err error) bool { return sqldb.KindOf(err) == sqldb.BadRequest }

func (s *Splitter) isSplitting() bool { return s.limit != 0 }
