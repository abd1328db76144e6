package relay

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/window"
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
	lastRead    time.Time
	again       nextClaim
	newLimits   bool     // see store.Lane
	survey      *survey  // that was used last
	receivers   []string // that are not paused
	pause       *store.Pause
	lookExpired bool      // expired rows have to be looked for
	expiredFrom time.Time // but not before
	failed      bool      // the database did not answer
}

// readLane reads the pauses and the progress of the lane once per poll interval, and at
// the end of each pause.
func (r *Relay) readLane(ctx context.Context) error {
	if time.Now().Before(r.nextRead()) {
		return nil
	}
	read := r.read(ctx, clock.Latest(r.lane.staleUntil, time.Now().Add(-r.readInterval())))
	switch {
	case ctx.Err() != nil:
		return nil // the relay stops
	case read.err != nil:
		return r.databaseError(read.err)
	}
	if r.lane.failed {
		r.lane.expiredFrom = time.Now().Add(afterOutage)
	}
	lane := read.lanes[r.config.Lane]
	r.lane.readAt = read.ended.Add(r.readInterval())
	r.lane.staleUntil = read.began
	r.lane.lastRead = read.ended
	r.lane.newLimits = lane.NewLimits
	r.lane.dueAt = time.Time{}
	if lane.DueIn > 0 {
		r.lane.dueAt = read.ended.Add(lane.DueIn)
	}
	clear(r.recent)
	r.readPauses(read.ended, lane.Pauses)
	r.useSurvey(ctx, read.survey)
	return nil
}

// readInterval is a little shorter than the poll interval. A pool of pgx checks a connection that
// was idle for a second, which would double the transactions of an idle relay.
func (r *Relay) readInterval() time.Duration { return r.config.Poll - r.config.Poll/100 }

// useSurvey uses each survey once, because a search for expired or lost rows reads all claimed rows too.
func (r *Relay) useSurvey(ctx context.Context, s *survey) {
	if s == r.lane.survey {
		return
	}
	lane := s.lanes[r.config.Lane]
	r.lane.survey = s
	r.lane.lookExpired = !lane.NoneExpired
	if r.window != nil {
		r.window.Lane(time.Now(), lane)
		r.countForeign(ctx, lane)
	}
}

// nextRead returns when the lane has to be read. A long poll interval must not delay lost messages.
func (r *Relay) nextRead() time.Time {
	if r.window != nil && r.window.Watching() && len(r.lane.receivers) > 0 {
		return clock.Earliest(r.lane.readAt, r.lane.lastRead.Add(window.Patience))
	}
	return r.lane.readAt
}

// idle reports whether a claim would find nothing. After an error only a claim shows that the
// database works again, because a read-only one answers reads.
func (r *Relay) idle() bool {
	if !r.expecting.IsZero() || r.lane.lookExpired || r.lane.failed || r.lane.again.due() {
		return false
	}
	return time.Now().Before(r.lane.dueAt)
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
			r.lane.readAt = clock.Earliest(r.lane.readAt, now.Add(pause.Left))
		}
	}
	r.lane.receivers = nil
	for _, receiver := range r.store.Info().Registry.Receivers(r.config.Lane) {
		if whole == nil && !paused[receiver.Key] {
			r.lane.receivers = append(r.lane.receivers, receiver.Key)
		}
	}
	slices.Sort(r.lane.receivers) // else each claim has that work
	r.noteLanePause(whole)
}

// noteLanePause logs when the pause of the whole lane begins and ends. whole is nil without one.
func (r *Relay) noteLanePause(whole *store.Pause) {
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
			r.lane.readAt = clock.Earliest(r.lane.readAt, r.lane.lastRead.Add(readGap))
		}
		r.recent[message.DeliveryID] = true
	}
}

// databaseError notes that the database failed.
func (r *Relay) databaseError(err error) error {
	r.lane.failed = true
	r.lane.readAt = time.Time{}
	return err
}
