package incidents

import (
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// OtherNamespace has bystanders with the same names and ids as the shop's deliveries.
const OtherNamespace = "staging"

// AddBystanders adds what no advice may change: another namespace, and the shop's own deliveries from ten days ago, of which
// one has failed, one was cancelled and one has succeeded. It returns a function that describes them, or nil if the shop
// isn't in SQLite.
func (s *Shop) AddBystanders() (describe func() string) {
	if s.incident.ownServer != "" {
		return nil
	}
	ctx := s.t.Context()
	other, err := sqlite.Open(ctx, s.path, s.registryWith(nil), sqlite.Options{Namespace: OtherNamespace, Logger: quiet})
	s.must(err)
	s.t.Cleanup(func() { other.Close() })
	s.fireIn(other, s.Key, 3)

	old := []int64{1001, 1002, 1003}
	s.fireIn(s.program, "bystander", 1) // they need an event with a payload
	for i, outcome := range []string{"failed", "cancelled", "succeeded"} {
		s.Exec(`INSERT INTO waybill_history (delivery_id, event_id, receiver, target, outcome, attempts, max_attempts, starts,
			target_digest, due_at, claimed_at, ended_at, claimed_by, answer, error)
			SELECT ?, max(id), ?, 'bystander', ?, 1, 1, 1, x'00', ?, 0, ?, '', '', 'long ago' FROM waybill_event`,
			old[i], s.Receiver, outcome, s.now().Add(-10*day), s.now().Add(-10*day))
	}
	s.Exec(`DELETE FROM waybill_delivery WHERE event_id = (SELECT max(id) FROM waybill_event)`)
	if s.incident.Kind == problem.Failed { // that problem counts the old failure too
		old = old[1:]
	}
	return func() string {
		own, err := s.program.Deliveries(ctx, store.Filter{IDs: old})
		s.must(err)
		others, err := other.Deliveries(ctx, store.Filter{})
		s.must(err)
		events, err := other.Events(ctx, store.EventFilter{}) // each action records one
		s.must(err)
		return fmt.Sprintf("%+v\n%+v\n%d events", own, others, len(events))
	}
}

// Describe returns all that an operator's action can change, without times.
func (s *Shop) Describe() (text string) {
	ctx := s.t.Context()
	deliveries, err := s.program.Deliveries(ctx, store.Filter{Limit: -1})
	s.must(err)
	now, err := s.program.Now(ctx)
	s.must(err)
	for _, d := range deliveries {
		waits := d.AvailableAt.After(now) || d.LeaseEndsAt.After(now)
		text += fmt.Sprintln("delivery", d.ID, "of event", d.EventID, d.Status, d.Attempts, "waits:", waits)
	}
	records, err := s.program.Events(ctx, store.EventFilter{Name: read.ActionEvent})
	s.must(err)
	for _, record := range records {
		var did struct {
			Action             string
			Deliveries, Events int
		}
		s.must(json.Unmarshal(record.Payload, &did))
		text += fmt.Sprintf("%+v\n", did)
	}
	pauses, err := s.program.Pauses(ctx)
	s.must(err)
	for _, pause := range pauses {
		text += fmt.Sprintln("pause of", pause.Lane, pause.Receiver, pause.Cause)
	}
	return text
}
