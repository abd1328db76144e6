package amqp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/base/relayed"
	"github.com/waybill-go/waybill/internal/base/txchain"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// inboxTimeout is for key and targets functions, because the store limits the time of its own statements.
const inboxTimeout = time.Minute

// write stores messages, all or none. If a single one fails through its own fault, write sets it aside instead.
//
// It goes on for a moment after ctx has ended, because a commit that is interrupted could be repeated by another process.
func (i *Inbox) write(ctx context.Context, st store.Store, messages []*inboxMessage) error {
	writing, cancel := context.WithTimeout(context.WithoutCancel(ctx), inboxTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(inboxDrain, cancel) })()
	err := fireMessages(writing, st, messages)
	if err == nil || len(messages) > 1 || messages[0].fault != nil || !isAtFault(writing, st, messages[0], err) {
		return err
	}
	aside := *messages[0] // a copy, because the message wasn't at fault after all if this fails too
	i.setAside(&aside, err)
	if err := fireMessages(writing, st, []*inboxMessage{&aside}); err != nil {
		return err
	}
	*messages[0] = aside
	return nil
}

// onBehalf tells the store that nobody could act on an error about a target's unique key. That target then goes without
// a delivery, instead of the whole event being refused.
var onBehalf = relayed.Firing{Subscribed: func(string, string) bool { return false }}

// fireMessages fires the envelopes in one transaction. A single message that is already stored counts as a success.
func fireMessages(ctx context.Context, st store.Store, messages []*inboxMessage) (err error) {
	defer panics.Catch(&err) // of a key or targets function
	earlier, err := eventsByMessageID(ctx, st, messages)
	if err != nil {
		return err
	}
	var events []any
	seen := map[string]bool{}
	for _, m := range messages {
		if !seen[m.envelope.DedupeKey] && !m.isStoredAs(ctx, st, earlier[m.MessageId]) {
			events = append(events, m.envelope)
		}
		seen[m.envelope.DedupeKey] = true
	}
	_, err = st.FireAll(relayed.With(ctx, onBehalf), events...)
	duplicate, _ := errors.AsType[*waybill.DuplicateError](err)
	if duplicate != nil && len(messages) == 1 && duplicate.Key == messages[0].envelope.DedupeKey {
		return nil
	}
	return err
}

// isAtFault reports whether an error of fireMessages is due to the message, so that others can be stored. An error
// without a code can be a lost connection as well as an invalid event, so it plans the event again to find out.
func isAtFault(ctx context.Context, st store.Store, m *inboxMessage, err error) bool {
	if sqldb.KindOf(err) == sqldb.BadRequest || errors.Is(err, waybill.ErrDuplicate) || isTooLarge(err) {
		return true
	}
	var planErr error
	_ = rehearse(ctx, st, func(ctx context.Context, tx any, _ store.Store) error {
		defer panics.Catch(&planErr)
		_, planErr = st.Info().Registry.Plan(txchain.ForTargets(ctx, port.TxOf(tx)), m.envelope)
		return nil
	})
	return planErr != nil && !sqldb.KindOf(planErr).OfServer()
}

// isTooLarge only concerns MySQL, because the other databases take any message.
func isTooLarge(err error) bool { return errors.Is(err, sqldb.ErrTooLarge) }

// probe returns an error unless the database accepts the message at which the Inbox got stuck, or else a made-up one.
// It only commits a message whose redelivery will be recognized as a copy.
func (i *Inbox) probe(ctx context.Context, m *inboxMessage) error {
	commit := m != nil && !m.isAnonymous()
	if m == nil {
		m = i.newMessage(amqp.Delivery{MessageId: rand.Text()})
		i.setAside(m, errUndo)
	}
	write := func(ctx context.Context, _ any, in store.Store) error { return i.write(ctx, in, []*inboxMessage{m}) }
	var err error
	if commit {
		err = write(ctx, nil, i.store)
	} else {
		err = rehearse(ctx, i.store, write)
	}
	if err != nil && !isTooLarge(err) {
		return fmt.Errorf("wait for the database: %w", err)
	}
	return nil
}

var errUndo = errors.New("this was only a test")

// rehearse calls f in a transaction, and rolls that back.
func rehearse(ctx context.Context, st store.Store, f port.TxFunc) error {
	err := st.Transaction(ctx, "", func(ctx context.Context, tx any, in store.Store) error {
		if err := f(ctx, tx, in); err != nil {
			return err
		}
		return errUndo
	})
	if errors.Is(err, errUndo) {
		return nil
	}
	return err
}
