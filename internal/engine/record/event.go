package record

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// A failure with an event has a transaction of its own: first the ack, and then the event. Inside a transaction, an ack
// answers "recorded" only if it has changed the row now. So a repeat after a lost commit fires nothing, even if a prune
// has deleted the first event. A dedupe key could not guarantee that.
//
// An event that cannot be fired must not keep its failure from being recorded. But an outage must not lose the event.
// So only errors of a working database count, and in the end the ack is sent alone, with the reason in its error.

// eventPatience is how long a failure waits for what can pass, such as a lock or a full pool, while the database works.
const eventPatience = 15 * time.Minute

// eventState is the part of a Write that concerns its failure event.
type eventState struct {
	faults     int       // tries that the event itself has failed
	stuckSince time.Time // the first of the other errors in a row
	abandoned  string    // why the write no longer tries to fire the event
}

// FiresEvent reports whether the next try of the write needs a Sender. That can change, because an outcome that the
// database refuses becomes a failure.
func (w *Write) FiresEvent() bool {
	return w.Status == waybill.Failed && w.Receiver != nil && w.Receiver.OnFailure != "" && w.event.abandoned == ""
}

// Sender sends the failures that fire events. It has one transaction at a time for each event name, because a thousand
// failures must not take all connections. The zero value is ready to use.
type Sender struct {
	sending sync.Map // a channel for each name, which is full during its transaction
}

// Send is the function Send for one write that can fire an event.
func (s *Sender) Send(ctx context.Context, st store.Store, w *Write) {
	if w.FiresEvent() {
		value, _ := s.sending.LoadOrStore(w.Receiver.OnFailure, make(chan struct{}, 1))
		sending := value.(chan struct{})
		select {
		case sending <- struct{}{}:
			defer func() { <-sending }()
		case <-ctx.Done():
			w.Err = ctx.Err()
			return
		}
	}
	Send(ctx, st, []*Write{w})
}

// ackWithEvent is ack for a write that fires an event. It returns only the errors of the ack.
func ackWithEvent(ctx context.Context, st store.Store, w *Write) error {
	var results []store.AckResult
	var ackErr error
	var ownFault bool
	sent := w.Ack
	err := port.Of(st).RelayTransaction(ctx, func(ctx context.Context, _ any, in store.Store) error {
		received, err := failure.HasReceiver(ctx, in, w.Receiver.OnFailure)
		if err != nil {
			return err
		}
		if !received { // the event is still fired, so that it can be replayed
			sent.Error = withReason(w.Error, w.Receiver.OnFailure+" has no receiver in this program, and no subscriber")
		}
		if results, ackErr = in.Ack(ctx, []store.Ack{sent}); ackErr != nil || results[0] != store.Recorded {
			return ackErr
		}
		err = failure.Fire(ctx, in, w.Receiver, w.Ack)
		ownFault = err != nil && isOwnFault(ctx, in, err)
		return err
	})
	switch {
	case ackErr != nil:
		port.Of(st).Refusals().Note(ready.Ack, ackErr)
		return ackErr
	case err != nil:
		w.eventFailed(err, ownFault || sqldb.KindOf(err).OfRequest(), Works(ctx, st))
	case results[0] == store.Lost: // an ack outside a transaction can tell whether an earlier try has recorded it
		return ack(ctx, st, []*Write{w})
	default:
		port.Of(st).Refusals().Note(ready.Ack, nil)
		if results[0] == store.Recorded {
			w.Ack = sent
		}
		w.acked(results[0])
	}
	return nil
}

// isOwnFault reports whether an error comes from a function of the program. A broken connection has no code either,
// but it also ends the transaction.
func isOwnFault(ctx context.Context, in store.Store, err error) bool {
	if errors.Is(err, relayed.ErrSlow) {
		return true
	}
	if sqldb.KindOf(err) != sqldb.Unknown {
		return false
	}
	_, err = in.Now(ctx)
	return err == nil
}

// eventFailed gives up the event after Tries faults of its own, or after eventPatience.
func (w *Write) eventFailed(err error, ownFault, databaseWorks bool) {
	w.Err = err
	e := &w.event
	switch {
	case !databaseWorks:
		e.stuckSince = time.Time{}
		return
	case ownFault:
		e.faults++
	case e.stuckSince.IsZero():
		e.stuckSince = time.Now()
	}
	if e.faults == Tries || (!e.stuckSince.IsZero() && time.Since(e.stuckSince) >= eventPatience) {
		e.abandoned = w.Receiver.OnFailure + " was not fired: " + err.Error()
		w.Error = withReason(w.Error, e.abandoned)
	}
}

// withReason adds to the error of a delivery why no receiver got its failure event. The status looks for that text.
func withReason(text, reason string) string {
	const room = 1400 // bytes, so that CleanText leaves a part of the reason
	switch {
	case reason == "":
		return text
	case len(text) > room:
		text = strings.ToValidUTF8(text[:room], "") + "…"
	}
	return store.CleanText(text + "; " + stored.Unreceived + ": " + reason)
}
