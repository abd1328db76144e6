package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// The relay claims messages in the order of their due times, so one that is retried loses its place. To keep the order of
// a route that has failed, the sender remembers the route's unfinished messages as a line. Only the first one is
// published, and the others are postponed, until the sender makes them due again because their turn has come.
//
// The first message's backoff grows to an hour, which is too long for the others to wait once the route works again. So
// the sender also makes it due as a probe, which doesn't use up an attempt.
//
// A full queue usually has room again long before the first step of the backoff is over. So its line first takes short
// pauses, which don't use up attempts either. They double up to that step, and begin anew when a message is confirmed.
//
// Each message in a line has a last error. That lets the next publisher find them through an index, and rebuild the lines.

const (
	firstPause = 10 * time.Millisecond
	// leastFront is how many messages are made due when a line starts to move. More would mostly be postponed again if
	// the queue is still nearly full.
	leastFront = 64
)

// line is the unfinished messages of a route that has failed.
type line struct {
	ids       []int64 // of the deliveries, in ascending order, and never empty
	addresses map[int64]address
	progress
	trials
}

// progress is what a line knows about its first message.
type progress struct {
	err       error // of the last failure, if this process has seen one
	failures  int   // in a row
	confirmed int   // since then; only that many may follow the first message in its batch, in case the route fails again
	reach     int   // how many may be made due after a full queue has taken some; the rest would only be postponed again
	hasMoved  bool  // the first message has left, so the next ones have to be made due
	tendAt    time.Time
	pause     time.Duration // the last one for a full queue, or 0 if a message has been confirmed since

	probed  int64     // the delivery that was made due early
	retryAt time.Time // of its next attempt
}

func (l *line) first() address { return l.addresses[l.ids[0]] }

// ahead returns how many messages of the line come before d.
func (l *line) ahead(d *delivery) int {
	if l == nil {
		return 0
	}
	n, _ := slices.BinarySearch(l.ids, d.ID)
	return n
}

// reason returns the last error of a message that is postponed.
func (l *line) reason() string {
	const text = "waiting to keep the order of a route that has failed"
	if l.err == nil {
		return text
	}
	cause, _, _ := strings.Cut(l.err.Error(), stored.NeedsRoom) // the status finds the first message by that
	return stored.CleanText(text + ": " + cause)
}

// lines has the line of each route that has one.
type lines struct {
	byRoute map[routeID]*line
	scopes  map[routeID]scope // of each exchange that has shown that headers may matter
	missed  map[routeID]int64 // the last delivery that has found each exchange missing
	tendAt  time.Time         // the earliest of any line
}

func newLines() lines {
	return lines{byRoute: map[routeID]*line{}, scopes: map[routeID]scope{}, missed: map[routeID]int64{}}
}

func (ls *lines) noteMissing(a address, id int64) {
	ls.missed[a[byExchange]] = max(ls.missed[a[byExchange]], id)
}

func (ls *lines) hasWaitedForExchange(d *delivery) bool {
	return len(ls.missed) > 0 && d.ID <= ls.missed[d.address()[byExchange]]
}

func (ls *lines) routeOf(d *delivery) routeID {
	a := d.address()
	return a[ls.scopeOf(a)]
}

func (ls *lines) of(d *delivery) *line {
	if len(ls.byRoute) == 0 {
		return nil
	}
	return ls.byRoute[ls.routeOf(d)]
}

func (ls *lines) join(d *delivery) *line { return ls.add(ls.routeOf(d), d.ID, d.address()) }

func (ls *lines) add(route routeID, id int64, a address) *line {
	l := ls.byRoute[route]
	if l == nil {
		l = &line{addresses: map[int64]address{}, progress: progress{tendAt: time.Now()}}
		l.nextTrialAt = l.tendAt
		ls.byRoute[route] = l
	}
	if i, found := slices.BinarySearch(l.ids, id); !found {
		l.ids, l.addresses[id] = slices.Insert(l.ids, i, id), a
		l.hasUntried = l.hasUntried || a[byHeaders] != l.first()[byHeaders]
	}
	ls.tendBy(l, l.tendAt)
	return l
}

// tendBy sets when the line is tended next. That is sooner if a trial is waiting.
func (ls *lines) tendBy(l *line, at time.Time) {
	if l.tendAt = at; l.needsTrials && l.hasUntried && l.nextTrialAt.Before(at) {
		l.tendAt = l.nextTrialAt
	}
	ls.tendAt = clock.EarliestSet(ls.tendAt, l.tendAt)
}

// leave reports whether the message was in the route's line.
func (ls *lines) leave(route routeID, id int64) bool {
	l := ls.byRoute[route]
	if l == nil {
		return false
	}
	delete(l.addresses, id)
	i, found := slices.BinarySearch(l.ids, id)
	switch {
	case !found:
	case len(l.ids) == 1:
		delete(ls.byRoute, route)
	case i == 0:
		l.ids, l.hasMoved, l.trials = l.ids[1:], true, trials{nextTrialAt: time.Now(), hasUntried: true}
		ls.tendBy(l, time.Now())
	default:
		l.ids = slices.Delete(l.ids, i, i+1)
	}
	return found
}

// updateLine applies the result of a message to its route's line. You can call it again.
func (s *sender) updateLine(d *delivery) {
	if d.hasUpdatedLine || (d.err == nil && !d.answered()) {
		return
	}
	d.hasUpdatedLine = true
	if !d.holdsRoute {
		if l := s.lines.of(d); l != nil && s.lines.leave(s.lines.routeOf(d), d.ID) && d.outcome == confirmed {
			l.failures, l.pause = 0, 0
			l.confirmed++
		}
		return
	}
	s.lines.adaptScope(d)
	l := s.lines.join(d)
	if d.outcome == refused && l.ahead(d) == 0 {
		l.reach = 2*l.confirmed + 2
	}
	l.err, l.confirmed = d.err, 0
	switch pause := max(2*l.pause, firstPause); {
	case l.ahead(d) > 0: // it was already on its way
	case d.outcome == refused && pause < s.routes.backoff.Step(1):
		l.hasMoved = l.pause == 0
		l.pause, d.pause = pause, pause
		s.lines.tendBy(l, time.Now().Add(pause))
	default:
		l.failures++
		l.hasMoved, l.needsTrials = false, d.outcome == returned && s.lines.mayTry(d)
		s.lines.tendBy(l, time.Now().Add(s.routes.backoff.Step(l.failures)))
	}
}

// probeEnded returns how long a message that has failed as a probe still has to wait for its next attempt.
func (ls *lines) probeEnded(d *delivery) (wait time.Duration) {
	if l := ls.of(d); d.holdsRoute && l != nil && l.probed == d.ID {
		l.probed, wait = 0, time.Until(l.retryAt)
	}
	return wait
}

// postponeBehind releases messages that have to wait for earlier ones. Their delay only matters if the next publisher
// doesn't keep lines, and is long enough that at most 200 of a route are due per second.
func (s *sender) postponeBehind(ctx context.Context, l *line, claims []waybill.Message) {
	delay := longestRouteWait + time.Duration(len(l.ids))*waitEach
	// After an error, finish releases the rows without a delay.
	_, _ = s.store.Release(ctx, store.ReleaseRequest{Claims: claims, Delay: delay, Reason: l.reason()})
}

// tendLines makes the messages due whose turn has come, and the probes. It also forgets messages that have ended
// elsewhere, such as those that an operator has cancelled.
func (s *sender) tendLines(ctx context.Context) {
	now := time.Now()
	if len(s.lines.byRoute) == 0 || now.Before(s.lines.tendAt) {
		return
	}
	s.lines.tendAt = now.Add(longestRouteWait)
	fronts := map[int64]routeID{}
	for route, l := range s.lines.byRoute {
		isLone := len(l.ids) == 1 && !l.hasMoved // it holds up nothing, so its own backoff will do
		switch {
		case isLone && now.Sub(l.tendAt) > forgetAfter:
			delete(s.lines.byRoute, route)
			continue
		case isLone:
			continue
		case !now.Before(l.tendAt) && len(fronts) < batchSize:
			front := l.ids[:1]
			if l.hasMoved {
				front = l.ids[:min(len(l.ids), min(cmp.Or(l.reach, leastFront), leastFront)+l.confirmed, batchSize)]
			}
			for _, id := range front {
				fronts[id] = route
			}
			if l.needsTrials {
				l.pickTrial()
				for id := range l.onTrial {
					fronts[id] = route
				}
				l.nextTrialAt = now.Add(s.routes.backoff.Step(1))
			}
			l.hasMoved = false
			s.lines.tendBy(l, now.Add(s.routes.backoff.Step(max(l.failures, 1))))
		}
		s.lines.tendAt = clock.EarliestSet(s.lines.tendAt, l.tendAt)
	}
	if err := s.makeDue(ctx, fronts); err != nil {
		s.log.Warn("could not resume the messages of a failed route, trying again", "error", err)
	}
}

func (s *sender) makeDue(ctx context.Context, fronts map[int64]routeID) error {
	if len(fronts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	ids := slices.Sorted(maps.Keys(fronts))
	now, err := s.store.Now(ctx)
	if err != nil {
		return err
	}
	rows, err := s.store.Deliveries(ctx, store.Filter{IDs: ids, State: "owed", Limit: -1})
	if err != nil {
		return err
	}
	for _, row := range rows {
		route := fronts[row.ID]
		l, retryAt := s.lines.byRoute[route], time.Now().Add(row.AvailableAt.Sub(now))
		// A probe that was only postponed keeps the time that it had.
		if row.ID == l.ids[0] && row.Attempts > 0 && (l.probed != row.ID || retryAt.After(l.retryAt)) {
			l.probed, l.retryAt = row.ID, retryAt
		}
		if row.Receiver == s.name() {
			delete(fronts, row.ID)
		}
	}
	for _, id := range ids {
		if route, isGone := fronts[id]; isGone {
			s.lines.leave(route, id)
		}
	}
	_, err = s.store.Retry(ctx, store.Filter{IDs: ids, Receiver: s.name(), Status: waybill.Pending, Limit: -1})
	return err
}

// rebuildLines finds the messages that an earlier publisher has retried or postponed. If one has failed for its own
// reason, it leaves its line as soon as it has been tried again.
func (s *sender) rebuildLines() error {
	s.lines = newLines()
	type waiting struct {
		id int64
		address
	}
	var found []waiting
	missing, named := map[routeID]bool{}, map[routeID]bool{} // exchanges
	for before := int64(0); ; {
		page, err := s.retrying(before)
		if err != nil {
			return err
		}
		for _, d := range page {
			if d.Receiver != s.name() || d.publishing == nil { // the filter covers both names
				continue
			}
			var bytes int
			if _, err := fmt.Sscanf(d.err.Error(), tooLargeForQueue, &bytes); err == nil {
				s.routes.queueLimits.learn(d.route(), bytes)
				continue
			}
			a := d.address()
			found, named[a[byExchange]] = append(found, waiting{d.ID, a}), d.exchange != ""
			if strings.Contains(d.err.Error(), "NOT_FOUND - no exchange") {
				missing[a[byExchange]] = true
			}
		}
		if len(page) < batchSize {
			break
		}
		before = page[len(page)-1].ID
	}
	for _, w := range slices.Backward(found) {
		exchange, route := w.address[byExchange], w.address[byKey]
		if missing[exchange] {
			route = exchange
			s.lines.noteMissing(w.address, w.id)
		}
		l := s.lines.add(route, w.id, w.address)
		l.pause, l.needsTrials = longestRouteWait, named[exchange] && !missing[exchange]
	}
	return nil
}

// retrying returns a page of the messages that have a last error, the newest first, and without their bodies.
func (s *sender) retrying(before int64) ([]*delivery, error) {
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	rows, err := s.store.Deliveries(ctx, store.Filter{Receiver: s.name(), State: "retrying", Before: before, Limit: batchSize})
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	page, byEvent := make([]*delivery, len(rows)), map[int64]*delivery{}
	for i, row := range rows {
		page[i] = &delivery{Delivery: &waybill.Delivery{ID: row.ID, Receiver: row.Receiver}, err: errors.New(row.LastError)}
		byEvent[row.EventID] = page[i]
	}
	events, err := s.store.Events(ctx, store.EventFilter{IDs: slices.Collect(maps.Keys(byEvent)), Limit: -1, NoPayload: true})
	for _, event := range events {
		d := byEvent[event.ID]
		d.Event = event
		d.publishing, _ = publishingOf(event) // the error is about the missing body
	}
	return page, err
}

func byID(a, b *delivery) int { return cmp.Compare(a.ID, b.ID) }
