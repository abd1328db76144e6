package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// After the database's clock was set back, stored times are in the future, and work waits for them.
// Waybill cannot see whether the earlier or the later time was wrong. So it changes none of these
// times, and the status names them.

// idsShown limits the deliveries in a recommended command.
const idsShown = 20

// isAhead reports whether a time that should be past is in the future. It allows for the time that a
// status takes.
func (r *Report) isAhead(at time.Time) bool { return at.Sub(r.At) > grace }

// findFiredAhead finds deliveries that were due at once, at a time that is now in the future. It reads
// deliveries only after a sign of that, because many can be scheduled. tallies include the future ones.
func (r *Report) findFiredAhead(ctx context.Context, st store.Store, tallies []store.Tally) error {
	later := slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool { return receiver.Scheduled+receiver.Retrying == 0 })
	if len(later) == 0 {
		return nil
	}
	if !slices.ContainsFunc(tallies, func(t store.Tally) bool { return r.isAhead(t.Minute) }) {
		newest, err := st.Routes(ctx, r.At.Add(grace), routesRead)
		if !slices.ContainsFunc(newest, func(route store.Route) bool { return r.isAhead(route.RecordedAt) }) {
			return err
		}
	}
	for _, receiver := range later {
		if err := r.findFiredAheadOf(ctx, st, receiver); err != nil {
			return err
		}
	}
	return nil
}

func (r *Report) findFiredAheadOf(ctx context.Context, st store.Store, receiver *Receiver) error {
	rows, err := st.Deliveries(ctx, store.Filter{Receiver: receiver.Key, Status: waybill.Pending, Since: r.At.Add(grace), Limit: claimedRead})
	if len(rows) == 0 {
		return err
	}
	filter := store.EventFilter{NoPayload: true, Limit: -1}
	for _, row := range rows {
		filter.IDs = append(filter.IDs, row.EventID)
	}
	events, err := st.Events(ctx, filter)
	if err != nil {
		return err
	}
	firedAt := map[int64]time.Time{}
	for _, event := range events {
		firedAt[event.ID] = event.RecordedAt
	}
	var first time.Time
	var ids []string
	for _, row := range rows {
		if row.DueAt.Sub(firedAt[row.EventID]) < time.Second {
			first, ids = earliest(first, row.DueAt), append(ids, fmt.Sprint(row.ID))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	p := Problem{Kind: "clock", Receiver: receiver.Key, Lane: receiver.Lane, Deliveries: int64(len(ids))}
	p.Fix = fmt.Sprintf("bridge retry --early --receiver %s --since %s", argument(receiver.Key), first.UTC().Format(time.RFC3339))
	next := "if the clock is right now, run all deliveries that are due from then on:"
	if len(ids) < len(rows) { // the others are scheduled
		p.Fix = "bridge retry --early " + strings.Join(ids[:min(len(ids), idsShown)], " ")
		next = "if the clock is right now, run these, and check the status again:"
	}
	r.add(p, fmt.Sprintf("deliveries to %s were fired at %s, and wait until then", receiver.Key, r.clock(first)),
		"that is in the future, because the database's clock was set back", next)
	return nil
}
