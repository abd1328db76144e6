package amqp

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// A message that can't be read or stored at all has to stay in RabbitMQ. Each subscription would use up one of its
// deliveries, and one of the 199 messages behind it too. So the Inbox pauses its receiver in the database, and no replica
// subscribes until an operator has resumed it, even after a restart.
//
// If the client library can't parse a message, it closes the connection, so the messages before that one can't be
// acknowledged any more. The Inbox then subscribes once more, and takes them one by one.

// barrierError says why the next message can't be taken, and what to do.
type barrierError struct {
	error
	hasClosed bool // the connection, before the earlier messages were stored
}

func (e barrierError) Unwrap() error { return e.error }

func (i *Inbox) tooLargeToRead() error {
	return barrierError{error: fmt.Errorf("the next message is larger than %d bytes: "+
		"raise InboxOptions.MaxMessageSize, or take the message out of the queue", i.largest)}
}

func tooLargeToStore(err error) error {
	return barrierError{error: fmt.Errorf("the next message is too large for the database: %w", err)}
}

// asBarrier recognizes the errors of the library's parser by their text, because it doesn't wrap them.
func asBarrier(err error) error {
	closed, ok := errors.AsType[*amqp.Error](err)
	if !ok || closed.Server ||
		!(strings.Contains(closed.Reason, amqp.ErrSyntax.Reason) || strings.Contains(closed.Reason, amqp.ErrFrameTooLarge.Reason)) {
		return err
	}
	return barrierError{hasClosed: true, error: errors.New("amqp091 can't parse the headers of a message: " +
		"take it out of the queue with another client, and correct its sender")}
}

// barrier is what one Run knows about such a message.
type barrier struct {
	unrecorded error // the reason, until the pause is written
	isCareful  bool  // the next subscription takes the earlier messages one by one
	isOutgrown bool  // the pause is that of a replica with a lower MaxMessageSize
}

// note reports whether err is about a message that wasn't known to be in the way.
func (b *barrier) note(err error) bool {
	found, ok := errors.AsType[barrierError](err)
	if !ok {
		return false
	}
	b.unrecorded, b.isCareful = found, found.hasClosed && !b.isCareful
	return true
}

// recordBarrierAtOnce also works during a stop, or the next process would have to find the message again.
func (r *inboxRun) recordBarrierAtOnce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), inboxDrain)
	defer cancel()
	_ = r.recordBarrier(ctx) // checkBarrier tries again
}

func (r *inboxRun) recordBarrier(ctx context.Context) error {
	b := &r.barrier
	if b.unrecorded == nil {
		return nil
	}
	_, err := r.store.Pause(ctx, store.PauseRequest{
		Lane: waybill.DefaultLane, Receiver: r.ownReceiver(), Replace: true,
		By: stored.PausedByInbox + strconv.Itoa(r.largest), Reason: stored.CleanText(b.unrecorded.Error()),
	})
	if err != nil {
		return fmt.Errorf("%v (the other replicas don't know that yet: %w)", b.unrecorded, err)
	}
	b.unrecorded = nil
	return nil
}

// checkBarrier returns an error unless the Inbox may subscribe.
func (r *inboxRun) checkBarrier(ctx context.Context) error {
	if err := r.recordBarrier(ctx); err != nil || r.barrier.isCareful {
		return err
	}
	pauses, err := r.store.Pauses(ctx)
	if err != nil && !sqldb.IsDenied(err) {
		return fmt.Errorf("wait for the database: %w", err)
	}
	r.barrier.isOutgrown = false
	for _, pause := range pauses {
		size, isOwn := strings.CutPrefix(pause.By, stored.PausedByInbox)
		if !isOwn || pause.Receiver != r.ownReceiver() {
			continue
		}
		// A release with a higher limit has to become ready while the old replicas are still running.
		if largest, _ := strconv.Atoi(size); largest >= r.largest {
			return fmt.Errorf("it has stopped reading, because %s; then run `bridge resume --receiver %s`", pause.Reason, pause.Receiver)
		}
		r.barrier.isOutgrown = true
	}
	return nil
}

// passBarrier ends a pause that no longer applies, once a message has been stored.
func (r *inboxRun) passBarrier(ctx context.Context) {
	if r.barrier.isOutgrown {
		_, err := r.store.Resume(ctx, waybill.DefaultLane, r.ownReceiver())
		r.barrier.isOutgrown = err != nil
	}
}
