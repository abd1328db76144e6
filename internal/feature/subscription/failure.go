package subscription

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// These say how long a placeholder of an ordered receiver keeps its place while it fails. All keys wait for it, because
// its own key is unknown. The times count from the event, so the waits for several placeholders do not add up.
const (
	noPatience    time.Duration = 0
	shortPatience               = time.Minute      // for a function or a write that fails
	longPatience                = 55 * time.Minute // for a deploy, or for an open transaction

	// triesInPlace is how often it is tried even if its event is old, as in a backlog. That takes about 3 s.
	triesInPlace = 7
)

var planBackoff = waybill.Backoff{Base: time.Second, Max: 10 * time.Minute}

// failedPlaceholder is a placeholder that stays.
type failedPlaceholder struct {
	owedPlaceholder
	err      error
	inPlace  bool          // later placeholders wait for it
	wait     time.Duration // until its next try; 0 in place
	foreign  bool          // only another release declares its event, which is normal in a deploy
	unwanted bool          // no running release declares its event
}

func (b *Batch) fail(p owedPlaceholder, err error, patience time.Duration) failedPlaceholder {
	canWait := b.rules.Ordered && !p.late && patience != noPatience
	if canWait && (p.attempts < triesInPlace || p.now.Sub(p.delivery.DueAt) < patience) {
		return failedPlaceholder{owedPlaceholder: p, err: err, inPlace: true}
	}
	// The wait has no jitter, so that placeholders that fail together keep their order.
	return failedPlaceholder{owedPlaceholder: p, err: err, wait: planBackoff.Wait(p.attempts+1, 0.5)}
}

// undeclared decides about an event that this release does not declare. The placeholder waits while another release
// confirms the event in the subscription. A minute later it is kept only for a rollback. After owners.LackedFor, the result
// has no error, and so the placeholder is dropped.
func (b *Batch) undeclared(p owedPlaceholder, event *waybill.Event) (failure failedPlaceholder) {
	err := b.replay.Receiver.Accepts(event)
	type source struct {
		events   map[string]time.Time
		patience time.Duration // a record only lacks an event once no running process declares it, so it needs none
	}
	var sources []source
	for _, name := range b.replay.Keys {
		if i := slices.IndexFunc(b.known.active, func(row Row) bool { return row.receiver == name }); i >= 0 {
			sources = append(sources, source{b.known.active[i].events, shortPatience})
		} else if recorded := b.known.Records.Receiver(name); recorded != nil {
			sources = append(sources, source{recorded.Events, 0})
		}
	}
	for _, s := range sources {
		for name, lackedSince := range s.events {
			switch lacked := p.now.Sub(lackedSince); {
			case !stored.Includes([]string{name}, event.Name), s.patience == 0 && !lackedSince.IsZero() && lacked >= owners.LackedFor:
			case lackedSince.IsZero() || lacked < s.patience:
				failure = b.fail(p, err, longPatience)
				failure.wait = min(failure.wait, shortPatience/4) // so that it is unwanted before the status reports it
				failure.foreign = true
				return failure
			default:
				wait := max(owners.LackedFor-lacked, time.Hour)
				failure = failedPlaceholder{owedPlaceholder: p, err: err, wait: wait, unwanted: true}
			}
		}
	}
	return failure
}

// postpone records failures, and adds them to the result. It is not part of the batch's transaction, because that
// can fail.
func (b *Batch) postpone(ctx context.Context, planned Planned, failed []failedPlaceholder) (Planned, error) {
	var statements []sqldb.Statement
	for _, p := range failed {
		err := fmt.Errorf("event %d: %w", p.event, p.err)
		switch {
		case p.inPlace && planned.Blocked == nil:
			planned.Waits, planned.Blocked = true, err
		case !p.inPlace && !p.foreign && !p.unwanted:
			planned.Failed = append(planned.Failed, err)
		}
		if p.inPlace && p.attempts >= triesInPlace {
			continue // its row has the error, and a higher count would only lengthen its later waits
		}
		statements = append(statements, sqldb.Exec(feature.SQL(b.db).postponePlaceholder, named.Args{
			"id":       p.id,
			"error":    stored.CleanText(p.err.Error()),
			"wait":     p.wait.Microseconds(),
			"unwanted": p.unwanted,
		}))
	}
	planned.More = planned.More && !planned.Waits
	if len(statements) == 0 {
		return planned, nil
	}
	if err := b.db.Write(ctx, statements...); err != nil {
		return Planned{}, fmt.Errorf("record why event %d cannot be planned: %w", failed[0].event, err)
	}
	return planned, nil
}
