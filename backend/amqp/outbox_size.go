package amqp

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// trustLimitFor is how long larger bodies fail without being sent. Then one of them tests whether the limit was raised.
const trustLimitFor = 10 * time.Second

var tooLarge = regexp.MustCompile(`larger than (?:configured )?max size (\d+)`)

// sizeLimit is the server's max_message_size, which only a refusal reveals. Each refusal costs the upload of the body
// and a new connection, and all other messages wait for both. So the Outbox remembers the limit and applies it itself.
type sizeLimit struct {
	bytes     int // 0 if it is unknown
	refusedAt time.Time
}

// learn reports whether err names the limit.
func (l *sizeLimit) learn(err error) bool {
	found := tooLarge.FindStringSubmatch(fmt.Sprint(err))
	if found != nil {
		l.bytes, _ = strconv.Atoi(found[1])
		l.refusedAt = time.Now()
	}
	return found != nil
}

func (l *sizeLimit) excludes(d *delivery) bool { return l.bytes > 0 && len(d.Body) > l.bytes }

// refuse fails a message that RabbitMQ is known to refuse, and reports whether it did.
func (l *sizeLimit) refuse(d *delivery) bool {
	if !l.excludes(d) || time.Since(l.refusedAt) >= trustLimitFor {
		return false
	}
	d.isInvalid = true
	d.err = fmt.Errorf("the body has %d bytes, but RabbitMQ only accepts %d: raise its max_message_size, "+
		"or set OutboxOptions.MaxMessageSize so that Publish rejects such messages", len(d.Body), l.bytes)
	return true
}

// RabbitMQ gives the same answer whether a queue is full, or the message alone exceeds the queue's max-length-bytes. Later
// messages have to wait in the first case, but not in the second. Trying a smaller one wouldn't tell them apart, because
// it can also fit into a queue that is nearly full. But an empty queue isn't full, so if that rejects a message, the
// message is at fault. Until the Outbox has seen that happen, it assumes that the queue is full.

// queueLimits has the smallest body that each route's queue rejects even while it is empty. It is remembered because the
// queue may be busy when that message is retried.
type queueLimits map[routeID]int

const tooLargeForQueue = "the queue rejects a body of %d bytes even when it is empty: raise its max-length-bytes"

func (q queueLimits) learn(route routeID, bytes int) {
	if known, found := q[route]; !found || bytes < known {
		q[route] = bytes
	}
}

// apply blames a rejected message that is known to be too large, and forgets a limit that has been raised.
func (q queueLimits) apply(d *delivery) {
	if len(q) == 0 {
		return
	}
	switch bytes, found := q[d.route()]; {
	case !found || len(d.Body) < bytes:
	case d.outcome == confirmed:
		delete(q, d.route())
	case d.outcome == refused:
		d.err, d.holdsRoute, d.isInvalid = fmt.Errorf(tooLargeForQueue, len(d.Body)), false, true
	}
}

// recheckRefusal publishes a rejected message again if its queue is empty, because a consumer may only just have emptied
// it. Asking again afterwards shows that no other publisher has filled it in between.
func (s *sender) recheckRefusal(ctx context.Context, d *delivery) error {
	d.isRechecked = true
	if len(d.Body) == 0 || !s.isEmpty(ctx, d.key) || d.isLate() {
		return nil
	}
	d.outcome, d.err, d.holdsRoute = unsent, nil, false
	err := s.sendBatch(ctx, []*delivery{d})
	if d.outcome == refused && s.isEmpty(ctx, d.key) {
		s.routes.queueLimits.learn(d.route(), len(d.Body))
		s.routes.queueLimits.apply(d)
	}
	return err
}

// isEmpty also returns false if RabbitMQ doesn't say, as for the exclusive queue of another connection.
func (s *sender) isEmpty(ctx context.Context, queue string) (isEmpty bool) {
	ctx, cancel := withTimeout(ctx, pingTimeout)
	defer cancel()
	_ = s.publishers.use(ctx, func(p *publisher) {
		found, err := p.inspect(ctx, queue)
		isEmpty = err == nil && found.Messages == 0
	})
	return isEmpty
}

// checkHeaders finds messages whose headers seem too large for the server's frame_max. They are published alone, because
// RabbitMQ would close the connection, and others could arrive twice.
func (p *publisher) checkHeaders(batch []*delivery) {
	limit := p.conn.Config.FrameSize // 0 if there is none
	for _, d := range batch {
		d.suspect = limit > 0 && wireSize(d.Headers) > limit
	}
}
