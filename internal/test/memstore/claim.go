package memstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

func (s *Store) Lane(ctx context.Context, lane string) (store.Lane, error) {
	return do(ctx, s, "Lane", lane, func(t *statement) (found store.Lane, err error) {
		for _, pause := range t.pausesInForce() {
			if pause.Lane == lane {
				found.Pauses = append(found.Pauses, pause)
			}
		}
		found.DueIn, found.NoneExpired = 24*time.Hour, true
		for _, receiver := range t.info.Registry.Receivers(lane) {
			found.Idle = append(found.Idle, receiver.Key)
		}
		for _, row := range t.deliveries.all() {
			if receiver := t.info.Registry.Receiver(row.Receiver); receiver == nil || receiver.Lane != lane {
				continue
			}
			if (row.Status == claimed && row.TakenAt.IsZero()) || (row.Status != claimed && !row.AvailableAt.After(t.now)) {
				found.Idle = slices.DeleteFunc(found.Idle, func(key string) bool { return key == row.Receiver })
			}
			expired := t.claimable(row, store.ClaimRequest{Expired: true})
			found.NoneExpired = found.NoneExpired && !expired
			switch {
			case row.Status != claimed:
				found.DueIn = min(found.DueIn, max(row.AvailableAt.Sub(t.now), 0))
			case !row.TakenAt.IsZero():
				found.EnqueuedAt, found.TakenAt = latest(found.EnqueuedAt, row.EnqueuedAt), latest(found.TakenAt, row.TakenAt)
			default:
				if found.Queued++; found.Queued == 1 || row.EnqueuedAt.Before(found.FirstQueued) {
					found.FirstQueued = row.EnqueuedAt
				}
				found.Expired = found.Expired || expired
			}
		}
		return found, nil
	})
}

func (s *Store) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	return do(ctx, s, "Claim", request, func(t *statement) ([]store.Claimed, error) {
		if request.Lost {
			return t.claimLost(request), nil
		}
		var found []Row
		for _, row := range t.deliveries.all() {
			if slices.Contains(request.Receivers, row.Receiver) && t.claimable(row, request) && !t.locked(row.ID) {
				found = append(found, row)
			}
		}
		slices.SortFunc(found, func(a, b Row) int {
			return cmp.Or(a.AvailableAt.Compare(b.AvailableAt), cmp.Compare(a.ID, b.ID))
		})
		var rows []store.Claimed
		for _, row := range found[:min(max(request.Limit, 0), len(found))] {
			t.lock(row.ID)
			row.Status, row.EnqueuedAt, row.TakenAt = claimed, t.now, time.Time{}
			message := t.claim(&row, request.Relay, request.Lease)
			rows = append(rows, store.Claimed{Message: message, Receiver: row.Receiver, LostRuns: row.Starts - row.Attempts})
		}
		return rows, nil
	})
}

func (t *statement) claimable(row Row, request store.ClaimRequest) bool {
	if !request.Expired {
		return row.Status == pending && !row.AvailableAt.After(t.now)
	}
	if row.Status != claimed || (t.guards("Claim compares the lease") && row.LeaseExpiresAt.After(t.now)) ||
		!t.guards("Claim takes expired rows") {
		return false
	}
	mayBeQueued := row.TakenAt.IsZero() &&
		!row.EnqueuedAt.Before(request.Passed) && !row.EnqueuedAt.Before(t.now.Add(-request.MaxWait))
	return request.MaxWait == 0 || !mayBeQueued
}

// claim writes a row with a new claim. Its time is later than that of every claim before,
// even if the clock was set back.
func (t *statement) claim(row *Row, by string, lease time.Duration) waybill.Message {
	at := latest(t.now, row.ClaimedAt.Add(time.Microsecond))
	if !t.guards("claimed_at grows") {
		at = t.now
	}
	row.ClaimedBy, row.ClaimedAt, row.LeaseExpiresAt = by, at, t.now.Add(lease)
	t.deliveries.put(row.ID, *row)
	return messageOf(*row)
}

func messageOf(r Row) waybill.Message {
	return waybill.Message{DeliveryID: r.ID, ClaimedBy: r.ClaimedBy, ClaimedAt: r.ClaimedAt}
}

func (s *Store) Release(ctx context.Context, request store.ReleaseRequest) (int, error) {
	return do(ctx, s, "Release", request.Claims, func(t *statement) (released int, err error) {
		for _, message := range request.Claims {
			row, held := t.held("Release", message)
			if !held || !t.lock(row.ID) {
				continue
			}
			if !row.TakenAt.IsZero() {
				row.Starts--
			}
			row.Status, row.EnqueuedAt, row.TakenAt, row.LeaseExpiresAt = pending, time.Time{}, time.Time{}, time.Time{}
			row.LastError = cmp.Or(stored.CleanText(request.Reason), row.LastError)
			if request.Delay > 0 {
				row.AvailableAt = t.now.Add(request.Delay)
			}
			t.deliveries.put(row.ID, row)
			released++
		}
		return released, nil
	})
}
