package rows

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/named"
)

// These say how long a note of an ordered receiver keeps its place while it fails. All keys wait for it, because its
// own key is unknown. The times count from the event, so the waits for several notes do not add up.
const (
	noPatience    time.Duration = 0
	shortPatience               = time.Minute      // for a function or a write that fails
	longPatience                = 55 * time.Minute // for a deploy, or for an open transaction

	// triesInPlace is how often such a note is tried even if its event is old, as in a backlog. That takes about 3 s.
	triesInPlace = 7
)

var noteBackoff = waybill.Backoff{Base: time.Second, Max: 10 * time.Minute}

// failedNote is a note that stays.
type failedNote struct {
	OwedNote
	err      error
	inPlace  bool          // later notes wait for it
	wait     time.Duration // until its next try; 0 in place
	foreign  bool          // only another release declares its event, which is normal in a deploy
	unwanted bool          // no running release declares its event
}

func (b *NoteBatch) fail(note OwedNote, err error, patience time.Duration) failedNote {
	canWait := b.rules.Ordered && !note.late && patience != noPatience
	if canWait && (note.attempts < triesInPlace || note.now.Sub(note.delivery.DueAt) < patience) {
		return failedNote{OwedNote: note, err: err, inPlace: true}
	}
	// The wait has no jitter, so that notes that fail together keep their order.
	return failedNote{OwedNote: note, err: err, wait: noteBackoff.Wait(note.attempts+1, 0.5)}
}

// undeclared decides about an event that this release does not declare. The note waits while another release confirms
// the event in the subscription. A minute later it is kept only for a rollback. After lackedFor, the result has no
// error, and so the note is dropped.
func (b *NoteBatch) undeclared(note OwedNote, event *waybill.Event) (failure failedNote) {
	err := b.Replay.Receiver.Accepts(event)
	for _, s := range b.subscriptions {
		for name, lackedSince := range s.events {
			switch lacked := note.now.Sub(lackedSince); {
			case !stored.Includes([]string{name}, event.Name):
			case lackedSince.IsZero() || lacked < shortPatience:
				failure = b.fail(note, err, longPatience)
				failure.wait = min(failure.wait, shortPatience/4) // so that it is unwanted before the status reports it
				failure.foreign = true
				return failure
			default:
				failure = failedNote{OwedNote: note, err: err, wait: max(lackedFor-lacked, time.Hour), unwanted: true}
			}
		}
	}
	return failure
}

// postpone records failures, and adds them to the result. It is not part of the batch's transaction, because that
// can fail.
func (b *NoteBatch) postpone(ctx context.Context, planned port.Planned, failed []failedNote) (port.Planned, error) {
	var statements []Statement
	for _, note := range failed {
		err := fmt.Errorf("event %d: %w", note.event, note.err)
		switch {
		case note.inPlace && planned.Blocked == nil:
			planned.Waits, planned.Blocked = true, err
		case !note.inPlace && !note.foreign && !note.unwanted:
			planned.Failed = append(planned.Failed, err)
		}
		if note.inPlace && note.attempts >= triesInPlace {
			continue // its row has the error, and a higher count would only lengthen its later waits
		}
		statements = append(statements, Exec(b.planning.PostponeSQL, named.Args{
			"id":       note.id,
			"error":    store.CleanText(note.err.Error()),
			"wait":     note.wait.Microseconds(),
			"unwanted": note.unwanted,
		}))
	}
	planned.More = planned.More && !planned.Waits
	if len(statements) == 0 {
		return planned, nil
	}
	if err := b.planning.DB.Write(ctx, statements...); err != nil {
		return port.Planned{}, fmt.Errorf("record why event %d cannot be planned: %w", failed[0].event, err)
	}
	return planned, nil
}
