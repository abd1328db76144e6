package sizing

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/window"
	"github.com/waybill-go/waybill/store"
)

// relay claims rows and enqueues their messages, as package relay does.
type relay struct {
	id     int
	life   uint32
	window *window.Window // nil without a window
	laneAt time.Duration  // next read of the lane's progress
	expire bool           // look for expired rows in the next poll
	unsent fifo[message]
	sent   []waybill.Message
	pollAt time.Duration // next poll, after all messages are sent
}

// notifyGap is the shortest time between two notifications of new rows.
const notifyGap = 5 * time.Millisecond

// startRelay starts a relay without any state.
func (e *engine) startRelay(id int, at time.Duration) {
	e.relays[id] = relay{id: id, life: e.relays[id].life, window: e.newWindow(at), laneAt: at}
	e.add(at, relayPolls, id, e.relays[id].life)
}

// poll claims one batch and begins to send it.
func (e *engine) poll(r *relay) {
	if e.now >= r.laneAt {
		r.laneAt = e.now + e.Poll
		r.expire = true
		if r.window != nil {
			r.window.Lane(moment(e.now), e.lane())
			if r.window.Watching() {
				r.laneAt = min(r.laneAt, e.now+window.Patience)
			}
		}
	}
	r.pollAt = r.laneAt
	if e.queueDown { // nothing is claimed while the queue is down
		e.add(r.pollAt, relayPolls, r.id, r.life)
		return
	}
	room := e.Batch
	if r.window != nil {
		e.look(r)
		if e.resend(r) {
			r.pollAt = e.now
			e.send(r)
			return
		}
		room = min(room, r.window.Room())
		if room == 0 {
			r.pollAt = min(r.pollAt, r.window.LookAt(moment(e.now)).Sub(moment(0)))
		}
	}
	claimed := 0
	if r.expire && room > 0 {
		claimed = e.claimExpired(r, room)
		r.expire = claimed == room
	}
	for ; claimed < room && e.isDue(); claimed++ {
		e.claim(r, int32(e.next))
		e.next++
		if e.RateLimit > 0 {
			gap := seconds(1 / e.RateLimit)
			e.allowedAt = max(e.allowedAt, e.now-seconds((atOnce(e.RateLimit)-1)/e.RateLimit)) + gap
		}
	}
	if claimed > 0 && claimed == room {
		r.pollAt = e.now
	}
	switch idle := claimed == 0 && e.owed == 0; {
	case e.next == len(e.rows):
		if idle {
			return
		}
	case idle: // skip the time until the next row is due
		r.pollAt = max(e.now, e.nextDue())
	case claimed < room && e.notifyAt <= e.now && e.nextDue() < r.pollAt: // one relay is notified of the next row
		e.notifyAt = max(e.nextDue(), e.now+notifyGap)
		r.pollAt = e.notifyAt
		e.polls++
	}
	e.send(r)
}

// lane returns the progress of the lane like the store's Lane.
func (e *engine) lane() (lane store.Lane) {
	if first := e.firstQueued(); first != nil {
		lane.Queued, lane.FirstQueued = len(e.sent), moment(first.enqueuedAt)
	}
	if e.busy > 0 {
		lane.EnqueuedAt, lane.TakenAt = moment(e.newest.enqueuedAt), moment(e.newest.takenAt)
	}
	return lane
}

// look updates the window if that is due.
func (e *engine) look(r *relay) {
	now := moment(e.now)
	if !now.Before(r.window.LookAt(now)) {
		e.looked = e.looked[:0]
		for _, id := range r.window.Ask() {
			e.looked = append(e.looked, e.lookup(id))
		}
		r.window.Look(now, e.looked)
	}
}

// claim claims a row with a new claim number.
func (e *engine) claim(r *relay, id int32) {
	if e.onClaim != nil {
		e.onClaim(r, id)
	}
	row := &e.rows[id]
	if row.state == due {
		e.owed++
	}
	row.claim++
	row.state = queued
	row.enqueuedAt = e.now
	row.takenAt = 0
	row.expiresAt = e.now + e.Lease
	m := message{row: id, claim: row.claim}
	e.sent.push(sending{m, e.now})
	r.unsent.push(m)
	r.sent = append(r.sent, waybill.Message{DeliveryID: int64(id), ClaimedAt: moment(e.now)})
	e.writes++
}

// send begins to send the claimed rows.
func (e *engine) send(r *relay) {
	if e.Send == 0 {
		for len(r.unsent) > 0 {
			e.enqueue(r.unsent.pop())
		}
	}
	if len(r.unsent) > 0 {
		e.add(e.now+e.Send, relaySends, r.id, r.life)
		return
	}
	if r.window != nil {
		r.window.Sent(moment(e.now), r.sent)
	}
	r.sent = r.sent[:0]
	e.add(max(e.now, r.pollAt), relayPolls, r.id, r.life)
}

// sendNext enqueues the next message. If the queue is down, it releases all unsent rows.
func (e *engine) sendNext(r *relay) {
	if e.queueDown {
		r.sent = r.sent[:max(0, len(r.sent)-len(r.unsent))]
		for len(r.unsent) > 0 {
			m := r.unsent.pop()
			e.rows[m.row].expiresAt = e.now
			e.expired.Push(m)
			e.writes++
		}
	} else {
		e.enqueue(r.unsent.pop())
	}
	e.send(r)
}

// claimExpired claims expired rows, oldest first.
func (e *engine) claimExpired(r *relay, limit int) (claimed int) {
	e.findExpired(r)
	for claimed < limit && len(e.expired) > 0 {
		if m := e.expired.Pop(); e.isExpired(m) {
			e.claim(r, m.row)
			claimed++
		}
	}
	return claimed
}

// findExpired collects the expired rows that the relay may claim.
func (e *engine) findExpired(r *relay) {
	for row := e.firstQueued(); row != nil && row.expiresAt <= e.now; row = e.firstQueued() {
		if r.window != nil && row.enqueuedAt >= e.now-r.window.Hold() {
			return // its message may still be queued, and so may all later ones
		}
		e.expired.Push(e.sent.pop().message)
	}
}

func (e *engine) isExpired(m message) bool {
	row := &e.rows[m.row]
	return row.claim == m.claim && (row.state == queued || row.state == lost) && row.expiresAt <= e.now
}

// sending is a message with the time when a relay sent it.
type sending struct {
	message
	at time.Duration
}

// waits reports whether the row still waits for a worker under that claim.
func (e *engine) waits(s sending) bool {
	row := &e.rows[s.row]
	return row.claim == s.claim && row.state == queued
}

// firstQueued returns the waiting row that was sent first, or nil.
func (e *engine) firstQueued() *row {
	for ; len(e.sent) > 0; e.sent.pop() {
		if first := e.sent[0]; e.waits(first) {
			return &e.rows[first.row]
		}
	}
	return nil
}

// resend reports whether the relay has found lost messages, which it sends next.
func (e *engine) resend(r *relay) bool {
	depth := func() backend.Depth { return backend.Depth{Ready: new(len(e.queue))} }
	request, due := r.window.Lost(moment(e.now), e.Batch, depth)
	if !due {
		return false
	}
	var rows []store.Claimed
	for _, lost := range e.findLost(request) {
		row := &e.rows[lost.row]
		if e.now-row.enqueuedAt >= e.Lease {
			row.claim++
			row.enqueuedAt = e.now
		}
		row.expiresAt = e.now + e.Lease
		again := message{lost.row, row.claim}
		e.sent.push(sending{again, e.now})
		r.unsent.push(again)
		e.writes++
		rows = append(rows, store.Claimed{Message: e.lookup(int64(lost.row)).Message, ResentAt: moment(e.now)})
	}
	r.window.Resent(moment(e.now), request, rows)
	return len(rows) > 0
}

// findLost removes the messages from e.sent that a store would return.
func (e *engine) findLost(request store.ClaimRequest) (lost []sending) {
	if request.Silent == 0 {
		for len(lost) < request.Limit && e.firstQueued() != nil && moment(e.sent[0].at).Before(request.Passed) {
			lost = append(lost, e.sent.pop())
		}
		return lost
	}
	for ; len(e.sent) > 0 && lost == nil; e.sent = e.sent[:len(e.sent)-1] {
		if last := e.sent[len(e.sent)-1]; e.waits(last) {
			if e.now-last.at < request.Silent {
				return nil
			}
			lost = []sending{last}
		}
	}
	return lost
}
