package heartbeat

import (
	"context"

	"github.com/waybill-go/waybill/internal/storage/owner"
	"github.com/waybill-go/waybill/store"
)

// Missed returns how many heartbeats of this process have failed in a row. It waits for one that is being written, and
// returns 0 if ctx ends first.
func Missed(ctx context.Context, st store.Store) int {
	w, found := owner.Find[*writer](st)
	if !found {
		return 0
	}
	select {
	case w.writing <- struct{}{}:
		defer func() { <-w.writing }()
		return w.missed
	case <-ctx.Done():
		return 0
	}
}
