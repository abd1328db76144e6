package problem

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Clock Kind = "clock"

var clockKind = definition{
	Kind:      Clock,
	Meaning:   "Deliveries or schedules are waiting because the database's clock was set back.",
	Reads:     futureRows,
	Reporters: []reporter{schedulesAhead, keysAhead, firedAhead},
}

// rowsAhead has the deliveries that were due at once, at a time that is now in the future.
type rowsAhead struct {
	IDs       []int64
	First     time.Time
	Scheduled bool // other deliveries are meant to be due after First
}

// futureRows reads deliveries only after a sign that the clock was set back, because many can be scheduled.
var futureRows = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]rowsAhead, error) {
	later := read.Where(s.Receivers, func(r *read.Receiver) bool { return r.Scheduled+r.Retrying > 0 })
	if len(later) == 0 {
		return nil, nil
	}
	if !s.HasTalliesAhead {
		newest, err := st.NewestEvents(ctx, read.PageSize)
		if !slices.ContainsFunc(newest, func(event store.NewestEvent) bool { return s.IsAhead(event.RecordedAt) }) {
			return nil, err
		}
	}
	byReceiver := map[string]rowsAhead{}
	for _, r := range later {
		var err error
		if byReceiver[r.Key], err = readRowsAhead(ctx, st, s, r); err != nil {
			return nil, err
		}
	}
	return byReceiver, nil
})

func readRowsAhead(ctx context.Context, st store.Store, s *read.State, r *read.Receiver) (ahead rowsAhead, err error) {
	rows, err := st.Deliveries(ctx, store.Filter{
		Receiver: r.Key, Status: waybill.Pending, Since: s.At.Add(read.GraceTime), Limit: read.PageSize,
	})
	if len(rows) == 0 {
		return ahead, err
	}
	filter := store.EventFilter{NoPayload: true, Limit: -1}
	for _, row := range rows {
		filter.IDs = append(filter.IDs, row.EventID)
	}
	events, err := st.Events(ctx, filter)
	if err != nil {
		return ahead, err
	}
	firedAt := map[int64]time.Time{}
	for _, event := range events {
		firedAt[event.ID] = event.RecordedAt
	}
	for _, row := range rows {
		if row.DueAt.Sub(firedAt[row.EventID]) >= time.Second {
			ahead.Scheduled = true
			continue
		}
		ahead.First = clock.EarliestSet(ahead.First, row.DueAt)
		ahead.IDs = append(ahead.IDs, row.ID)
	}
	return ahead, nil
}

// idsShown limits the deliveries in a recommended command.
const idsShown = 20

// firedAhead finds deliveries that wait because the database's clock was set back. Waybill cannot see whether the
// earlier or the later time was wrong. So it changes none of the stored times, and the status names them.
func firedAhead(s *read.State) (found []Finding) {
	for _, r := range s.Receivers {
		ahead := futureRows.In(s)[r.Key]
		ids, first := ahead.IDs, ahead.First
		if len(ids) == 0 {
			continue
		}
		remedy := do("If the clock is correct now, run everything that is due from that time on right away:",
			command.Retry(store.Filter{Early: true, Status: waybill.Pending, Receiver: r.Key}).From(first))
		if ahead.Scheduled {
			remedy = do(r.Nouns().Say("If the clock is correct now, run these deliveries right away, then check the status again:"),
				command.Retry(store.Filter{Early: true, IDs: ids[:min(len(ids), idsShown)]}))
		}
		found = append(found, about(r, Finding{
			Kind: Clock, Deliveries: int64(len(ids)),
			What:    fmt.Sprintf(r.Nouns().Say("deliveries to %s are dated in the future, and won't run until %s"), r.Name, s.Clock(first)),
			Details: []string{"The database's clock was set back after their events were fired."},
			Remedy:  remedy,
		}))
	}
	return found
}

// schedulesAhead finds the schedules that leave out times, because the clock was set back.
func schedulesAhead(s *read.State) (found []Finding) {
	for _, one := range s.Schedules {
		line := schedule.Line{Spec: one.Spec, Next: one.Next}
		if one.Paused || !schedule.LeavesOutTimes(line, s.At) || schedule.HasFiredEarly(line, one.Last, s.At) {
			continue
		}
		found = append(found, Finding{
			Kind:    Clock,
			What:    fmt.Sprintf("the schedule %s won't fire until %s", one.Name, s.Clock(one.Next)),
			Details: []string{"The database's clock was set back, and a schedule never fires twice for the same time."},
			Remedy: Remedy{
				Advice:  "If the clock is correct now, delete the schedule's row to make it start over:",
				Command: deleteSchedule(s.ScheduleTable, one.Name),
			},
		})
	}
	return found
}

// keysAhead is schedulesAhead for the schedules with keys.
func keysAhead(s *read.State) (found []Finding) {
	for _, one := range s.Schedules {
		if one.Paused || one.Keys == nil || one.Keys.FirstAhead.Key == "" {
			continue
		}
		first := one.Keys.FirstAhead
		found = append(found, Finding{
			Kind:    Clock,
			What:    fmt.Sprintf("some keys of the schedule %s won't fire until %s", one.Name, s.Clock(first.Next)),
			Details: []string{"The database's clock was set back, and a key never fires twice for the same time."},
			Remedy: Remedy{
				Advice: "If the clock is correct now, and the keys can't wait, have your program call schedule.Delete and " +
					"schedule.Set for each of them. To see one of these keys:",
				Command: command.ScheduleKey(first.Key),
			},
		})
	}
	return found
}

// deleteSchedule is the SQL that deletes the row of a schedule. It works in every store.
func deleteSchedule(table, name string) string {
	return fmt.Sprintf("DELETE FROM %s WHERE name = %s", table, command.Literal(name))
}
