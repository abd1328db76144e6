package relay

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// afterOutage is how long expired rows are left alone when the database is back, because
// workers first have to record how their runs ended.
const afterOutage = 10 * time.Second

// readGap limits how often rows that come back make the relay read its lane.
const readGap = 10 * time.Millisecond

// laneState is what the relay read about its lane.
type laneState struct {
	readAt      time.Time // when it has to be read again
	staleUntil  time.Time // readings that began until then have been used, or may lack rows
	dueAt       time.Time // until then, claims would find no due row
	readFrom    time.Time // when rows that come back may make the relay read it
	receivers   []string  // that are not paused
	pause       *store.Pause
	lookExpired bool      // expired rows have to be looked for
	expiredFrom time.Time // but not before
	failed      bool      // the database did not answer
}

// readLane reads the pauses and the progress of the lane once per poll interval, and at
// the end of each pause.
func (r *Relay) readLane(ctx context.Context) error {
	if time.Now().Before(r.lane.readAt) {
		return nil
	}
	read := r.read(ctx, latest(r.lane.staleUntil, time.Now().Add(-r.config.Poll)))
	switch {
	case ctx.Err() != nil:
		return nil // the relay stops
	case read.err != nil:
		return r.databaseError(read.err)
	}
	lane, now := read.lanes[r.config.Lane], time.Now()
	if r.lane.failed {
		r.lane.expiredFrom = now.Add(afterOutage)
	}
	r.lane.readAt, r.lane.staleUntil, r.lane.readFrom = read.ended.Add(r.config.Poll), read.began, now.Add(readGap)
	r.lane.lookExpired, r.lane.dueAt = !lane.NoneExpired, time.Time{}
	if lane.DueIn > 0 {
		r.lane.dueAt = read.ended.Add(lane.DueIn)
	}
	clear(r.recent)
	r.readPauses(read.ended, lane.Pauses)
	if r.window != nil {
		r.window.Lane(now, lane)
		r.countForeign(ctx, lane)
	}
	return nil
}

// idle reports whether a claim would find nothing. After an error only a claim shows that the
// database works again, because a read-only one answers reads.
func (r *Relay) idle() bool {
	return r.expecting.IsZero() && !r.lane.lookExpired && !r.lane.failed && time.Now().Before(r.lane.dueAt)
}

// readPauses finds out which receivers are not paused.
func (r *Relay) readPauses(now time.Time, pauses []store.Pause) {
	var whole *store.Pause
	paused := map[string]bool{}
	for _, pause := range pauses {
		paused[pause.Receiver] = true
		if pause.Receiver == "" {
			whole = &pause
		}
		if !pause.Until.IsZero() {
			r.lane.readAt = earliest(r.lane.readAt, now.Add(pause.Left))
		}
	}
	r.lane.receivers = nil
	for _, receiver := range r.store.Info().Registry.Receivers(r.config.Lane) {
		if whole == nil && !paused[receiver.Key] {
			r.lane.receivers = append(r.lane.receivers, receiver.Key)
		}
	}
	if whole != nil && r.lane.pause == nil {
		until := "it is resumed"
		if !whole.Until.IsZero() {
			until = whole.Until.Format(time.RFC3339)
		}
		r.log.Info("lane paused", "paused_by", whole.By, "reason", whole.Reason, "until", until)
	} else if whole == nil && r.lane.pause != nil {
		r.log.Info("lane resumed", "paused_by", r.lane.pause.By, "reason", r.lane.pause.Reason)
	}
	r.lane.pause = whole
}

// noteReturns makes the relay read the lane soon if it enqueued a delivery twice since the
// last time. The receiver may be paused, and then workers release the row each time.
func (r *Relay) noteReturns(queued []waybill.Message) {
	if len(r.recent) >= maxRemembered {
		clear(r.recent)
	}
	for _, message := range queued {
		if r.recent[message.DeliveryID] {
			r.lane.readAt = earliest(r.lane.readAt, r.lane.readFrom)
		}
		r.recent[message.DeliveryID] = true
	}
}

// claim claims up to room rows: first those whose lease has expired, then due ones.
// Expired rows are looked for once per poll interval. With an error it also returns the
// rows that it has claimed.
func (r *Relay) claim(ctx context.Context, from store.Store, room int) (rows []store.Claimed, err error) {
	request := store.ClaimRequest{Relay: r.id, Receivers: r.lane.receivers, Limit: room, Lease: r.lease}
	claim := func(request store.ClaimRequest) error {
		claimed, err := from.Claim(ctx, request)
		if err != nil {
			return r.databaseError(err)
		}
		if request.Expired && len(claimed) > 0 {
			r.log.Warn("leases expired without an outcome, deliveries are enqueued again",
				"deliveries", len(claimed), "delivery_id", claimed[0].DeliveryID, "receiver", claimed[0].Receiver)
		}
		rows = append(rows, claimed...)
		return nil
	}
	expired := request
	expired.Expired = true
	if r.lane.lookExpired && !time.Now().Before(r.lane.expiredFrom) {
		if r.window != nil {
			expired.MaxWait, expired.Passed = r.window.Hold()
		}
		if err := claim(expired); err != nil || len(rows) == room {
			return rows, err // after a full batch the next claim looks for expired rows again
		}
		r.lane.lookExpired = false
	}
	request.Limit -= len(rows)
	if err := claim(request); err != nil || len(rows) > 0 {
		return rows, err
	}
	if r.window != nil && r.window.ProbeExpired(time.Now()) {
		expired.MaxWait, expired.Passed, expired.Limit = 0, time.Time{}, 1
		return rows, claim(expired)
	}
	return rows, nil
}

// databaseError notes that the database failed.
func (r *Relay) databaseError(err error) error {
	r.lane.failed, r.lane.readAt = true, time.Time{}
	return err
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
