package backend

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/engine/heartbeat"
)

// Workers can lose the first queue while relays reach it. Workers report that in their heartbeats,
// and relays then call Divert.

// Divert counts as a failure of the first queue.
func (f *failover) Divert(reason error) { f.note(reason) }

// reportOutages asks the first queue once per limit, until ctx ends. One Consume does that for all.
func (f *failover) reportOutages(ctx context.Context, queue string) {
	select {
	case f.reporting <- struct{}{}:
		defer func() { <-f.reporting }()
	case <-ctx.Done():
		return
	}
	ticker := time.NewTicker(f.limit)
	defer ticker.Stop()
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		limited, cancel := context.WithTimeout(ctx, f.limit)
		_, err := depthOf(limited, f.first, queue)
		cancel()
		if failed && ctx.Err() == nil { // a report lasts for a whole heartbeat, so one failure is not enough
			heartbeat.ReportFallback(ctx, err)
		}
		failed = err != nil
	}
}
