package sqlite

import (
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const revisionSQL = `SELECT COALESCE(sum(revision), 0) FROM waybill_subscription`

// subscribers returns the store's copy of the subscriptions, after a check that it is current.
func (s *step) subscribers() (*rows.Subscribers, error) {
	revision, _, err := readRow(s, scan.One[int64], revisionSQL)
	if known := s.db.subscribers.Load(); err != nil || known != nil && known.Revision == revision {
		return known, err
	}
	var all []rows.Subscription
	if err := readRows(s, &all, rows.ScanSubscription, subscriptionSQL.All); err != nil {
		return nil, err
	}
	known := rows.NewSubscribers(all)
	s.db.subscribers.Store(known)
	return known, nil
}

// insertNotes writes the notes for subscribers. It removes the deliveries that they replace from the plans.
func (s *step) insertNotes(plans []*waybill.Plan, events []int64) error {
	if !rows.CanHaveNotes(plans) {
		return nil
	}
	known, err := s.subscribers()
	if err != nil {
		return fmt.Errorf("read the subscriptions: %w", err)
	}
	noteOrdered := hint.From(s.ctx).NoteOrdered
	for i, plan := range plans {
		notes, rest := known.Notes(s.db.registry, plan, noteOrdered)
		plans[i] = rest
		for _, note := range notes {
			_, err := s.execute(insertDeliverySQL, named.Args{
				"event_id":     events[i],
				"receiver":     note.Receiver,
				"target":       "",
				"digest":       store.TargetDigest(""),
				"max_attempts": note.MaxAttempts,
				"held_at":      int64(stored.OwnKey),
				"due_at":       s.now,
				"key_1":        nil,
				"key_2":        nil,
			})
			if err != nil {
				return fmt.Errorf("insert the note %s: %w", note.Receiver, err)
			}
			s.db.notifier.add(note.Lane, s.db.path == memory)
		}
	}
	return nil
}
