package sizing

import (
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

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
	for ; e.sent.len() > 0; e.sent.pop() {
		if first := *e.sent.first(); e.waits(first) {
			return &e.rows[first.row]
		}
	}
	return nil
}

// resend reports whether the relay has found lost messages, which it sends next.
func (e *engine) resend(r *relay) bool {
	depth := func() backend.Depth { return backend.Depth{Ready: new(e.queue.len())} }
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
		for len(lost) < request.Limit && e.firstQueued() != nil && moment(e.sent.first().at).Before(request.Passed) {
			lost = append(lost, e.sent.pop())
		}
		return lost
	}
	for e.sent.len() > 0 && !e.waits(e.sent.last()) {
		e.sent.popLast()
	}
	if e.sent.len() == 0 || e.now-e.sent.last().at < request.Silent {
		return nil
	}
	return []sending{e.sent.popLast()}
}
