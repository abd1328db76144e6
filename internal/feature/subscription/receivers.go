package subscription

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// recordsOf returns the records of the Receivers of an event. That of a subscriber says everything but which events it gets.
func (s *Subscribers) recordsOf(event, service string) (found []*owners.Receiver) {
	for _, name := range s.Receivers(event, service) {
		if recorded := s.Records.Receiver(name); recorded != nil {
			found = append(found, recorded)
		}
	}
	return found
}

// HasOrdered reports whether an ordered receiver or subscriber gets a service's events with that name, or any of them if
// the name is empty.
func (s *Subscribers) HasOrdered(event, service string) bool {
	if event != "" {
		return slices.ContainsFunc(s.recordsOf(event, service), func(r *owners.Receiver) bool { return r.Ordered })
	}
	return slices.ContainsFunc(s.Records.Receivers, func(r *owners.Receiver) bool {
		return r.Ordered && (s.Records.Same(r.Service, service) || s.Subscribes(r.Name, ""))
	})
}

// Refreshed returns the Subscribers of this moment. It only reads the records if their revision has changed.
func (s *Subscribers) Refreshed(ctx context.Context, db sqldb.Tables) (*Subscribers, error) {
	var r Reading
	if err := db.Read(ctx, r.Statements(db)[0]); err != nil {
		return nil, fmt.Errorf("read the subscriptions: %w", err)
	}
	if r.Result().Revision == s.Revision {
		return s, nil
	}
	return Read(ctx, db)
}
