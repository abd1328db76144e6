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
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// A message that can't be read or stored at all has to stay in RabbitMQ. Each subscription would use up one of its
// deliveries, and one of the 199 messages behind it too. So the Inbox writes a pause to the database, and no replica
// subscribes until an operator has ended it, even after a restart.
//
// If the client library can't parse a message, it closes the connection, so the messages before that one can't be
// acknowledged any more. The replica that has written the pause then sweeps them up, once it is the only consumer. It
// subscribes again to count them, reading slowly because the library can drop messages when it closes, and then fetches
// exactly that many. Taking them one by one would fetch the bad message too, and a quorum queue would then put it behind
// the others that it has got back, where nobody finds it.

// barrierError says why the next message can't be taken, and what to do.
type barrierError struct {
	error
	isAboveLimit bool // MaxMessageSize is the reason
	earlier      int  // messages before it that are still in the queue
	mayHaveMore  bool // than that
}

func (e barrierError) Unwrap() error { return e.error }

func (i *Inbox) tooLargeToRead() error {
	return barrierError{isAboveLimit: true, error: fmt.Errorf("the next message is larger than %d bytes: "+
		"raise InboxOptions.MaxMessageSize, or take the message out of the queue", i.largest)}
}

func tooLargeToStore(err error) error {
	return barrierError{error: fmt.Errorf("the next message is too large for the database: %w", err)}
}

// asBarrier recognizes the errors of the library's parser by their text, because it doesn't wrap them.
func (r *inboxReader) asBarrier(err error) error {
	closed, ok := errors.AsType[*amqp.Error](err)
	if !ok || closed.Server ||
		!(strings.Contains(closed.Reason, amqp.ErrSyntax.Reason) || strings.Contains(closed.Reason, amqp.ErrFrameTooLarge.Reason)) {
		return err
	}
	r.close() // so that the count is complete
	return barrierError{
		error:   errors.New("amqp091 can't parse the headers of the next message: take it out of the queue, and correct its sender"),
		earlier: int(r.received.Load() - r.acknowledged), mayHaveMore: !r.socket.intake.isSlow(),
	}
}

// maxSweeps limits the deliveries that a message which can't be parsed uses up.
const maxSweeps = 4

// pausedBy and a number of bytes are the author of a pause that a higher MaxMessageSize can end.
const pausedBy = "an inbox with MaxMessageSize "

// barrier is what one Run knows about such a message.
type barrier struct {
	unrecorded *barrierError // until the pause is written
	isOutgrown bool          // the pause is that of a replica with a lower MaxMessageSize

	sweeps  int  // how often it has met the message; while that is above 0, the pause doesn't apply to this replica
	isFinal bool // toFetch covers all earlier messages
	toFetch int  // the next subscription only takes that many messages; 0 is no limit
}

// note reports whether err is about a message that is in the way.
func (b *barrier) note(err error) bool {
	found, ok := errors.AsType[barrierError](err)
	if !ok {
		return false
	}
	switch {
	case b.sweeps == 0:
		b.unrecorded = &found // its count is of no use, because other replicas may still be reading
	case b.toFetch > 0 || b.sweeps >= maxSweeps || (found.earlier == 0 && !found.mayHaveMore):
		b.sweeps, b.toFetch = 0, 0
	default:
		b.sweeps, b.toFetch, b.isFinal = b.sweeps+1, found.earlier, !found.mayHaveMore
	}
	return true
}

// readerName is the same for all names of a renamed service.
func (i *Inbox) readerName() string {
	return stored.InboxReader(i.queue, i.records().First(i.service()))
}

func (r *inboxRun) recordBarrier(ctx context.Context) error {
	b := &r.barrier
	if b.unrecorded == nil {
		return nil
	}
	request := store.PauseRequest{
		Lane: waybill.DefaultLane, Receiver: r.readerName(), Replace: b.isOutgrown,
		By: "the inbox " + r.id, Reason: stored.CleanText(b.unrecorded.Error()),
	}
	if b.unrecorded.isAboveLimit {
		request.By = pausedBy + strconv.Itoa(r.largest)
	}
	pause, err := r.store.Pause(ctx, request)
	if err != nil {
		return fmt.Errorf("%v (the other replicas don't know that yet: %w)", b.unrecorded, err)
	}
	if found := b.unrecorded; pause.By == request.By && (found.earlier > 0 || found.mayHaveMore) {
		b.sweeps = 1
	}
	b.unrecorded = nil
	return nil
}

// checkBarrier returns an error unless the Inbox may subscribe.
func (r *inboxRun) checkBarrier(ctx context.Context, st store.Store) error {
	if r.barrier.sweeps > 0 {
		return nil
	}
	pauses, err := st.Pauses(ctx)
	if err != nil && !sqldb.IsDenied(err) {
		return fmt.Errorf("wait for the database: %w", err)
	}
	r.barrier.isOutgrown = false
	for _, pause := range pauses {
		if pause.Receiver != r.readerName() {
			continue
		}
		// A release with a higher limit has to become ready while the old replicas are still running.
		if largest, err := strconv.Atoi(strings.TrimPrefix(pause.By, pausedBy)); err != nil || largest >= r.largest {
			return fmt.Errorf("it has stopped reading, because %s; then run `%s`", pause.Reason,
				command.Address{Store: identity.FlagsOf(ctx, st)}.Apply(command.Resume("", pause.Receiver).String()))
		}
		r.barrier.isOutgrown = true
	}
	return nil
}

// passBarrier ends a pause that no longer applies, once a message has been stored.
func (r *inboxRun) passBarrier(ctx context.Context) {
	if r.barrier.isOutgrown {
		_, err := r.store.Resume(ctx, waybill.DefaultLane, r.readerName())
		r.barrier.isOutgrown = err != nil
	}
}
