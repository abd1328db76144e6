package mysql

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// releaseSQL makes claimed rows pending again. Without a delay a row keeps available_at, and so its place in the order.
// A take that is released does not count as a start. The claim stays on the row, because the next one has to be later.
const releaseSQL = `starts = starts - (taken_at IS NOT NULL),
       status = 'pending', lease_expires_at = NULL, taken_at = NULL,
       available_at = IF(@delay > 0, @now + @delay, available_at), enqueued_at = IF(@after_run, enqueued_at, NULL),
       last_error = IF(@reason = '', last_error, @reason)`

func (d *database) Release(ctx context.Context, request store.ReleaseRequest) (int, error) {
	if len(request.Claims) == 0 {
		return 0, nil
	}
	return inStep(ctx, d, fmt.Sprintf("release %d deliveries", len(request.Claims)), func(s *step) (int, error) {
		held, err := s.lockClaimed(request.Claims, skipLocked)
		if err != nil {
			return 0, err
		}
		var released []int64
		var cancels []store.Ack
		interrupted := map[int64]row{}
		for _, claim := range request.Claims {
			r, found := held[claim.DeliveryID]
			switch {
			case !found || !r.Equal(claim):
				continue
			case r.interrupted:
				interrupted[r.DeliveryID] = r
				cancels = append(cancels, store.Ack{Message: claim, Status: waybill.Cancelled})
			default:
				released = append(released, r.DeliveryID)
			}
			delete(held, claim.DeliveryID)
		}
		args := named.Args{"delay": request.Delay, "reason": stored.CleanText(request.Reason), "after_run": request.AfterRun}
		s.update(deliveries, releaseSQL, args, released...)
		_, err = s.recordOutcomes(interrupted, cancels)
		return len(released) + len(cancels), err
	})
}
