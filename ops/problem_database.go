package ops

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

// findNoStandby explains the wait of every receiver, because no take or outcome can commit.
func (r *Report) findNoStandby() {
	setting := r.Database.MissingStandby
	if setting == "" {
		return
	}
	since, deliveries, wait := r.wait(r.affected(problem.NoStandby, func(*Receiver) bool { return true }))
	r.add(problem.Finding{
		Kind: problem.NoStandby, Since: since, Deliveries: deliveries,
		What:    "commits wait for a synchronous standby that does not answer: " + wait,
		Details: []string{Brief(fmt.Sprintf("synchronous_standby_names = '%s'", setting))},
	})
}

// findRowSecurity leaves the receivers to other problems, because a policy may pass all rows.
func (r *Report) findRowSecurity() {
	if r.Database.RowSecurity == "" {
		return
	}
	r.add(problem.Finding{
		Kind:    problem.RowSecurity,
		What:    Brief(r.Database.RowSecurity),
		Details: []string{"hidden deliveries do not run, and can be missing from this status"},
		Remedy: problem.Remedy{
			Advice:  "nothing is lost: as the owner of the tables, let these roles see all rows:",
			Command: command.PSQL(r.Database.RowSecurityFix),
		},
	})
}

// serverProcess matches only the end, because the name of an application can be any text.
var serverProcess = regexp.MustCompile(`, pid (\d+)$`)

// findOldTransaction finds a transaction that makes claims slow, because the database has to
// keep every row that was deleted since it began.
func (r *Report) findOldTransaction() {
	since := r.Database.OldestTransaction
	if since.IsZero() || r.At.Sub(since) < lateAfter {
		return
	}
	found := problem.Finding{
		Kind: problem.OldTransaction, Since: since,
		What:    fmt.Sprintf("a transaction is open since %s, which slows down all claims", r.clock(since)),
		Details: []string{Brief(r.Database.Transaction)},
	}
	if pid := serverProcess.FindStringSubmatch(r.Database.Transaction); pid != nil {
		found.Remedy = problem.Remedy{Advice: "if it is not needed, end it:", Command: command.EndConnection(pid[1])}
	}
	r.add(found)
}

// After the database's clock was set back, stored times are in the future, and work waits for them.
// Waybill cannot see whether the earlier or the later time was wrong. So it changes none of these
// times, and the status names them.

// idsShown limits the deliveries in a recommended command.
const idsShown = 20

// isAhead reports whether a time that should be past is in the future. It allows for the time that a
// status takes.
func (r *Report) isAhead(at time.Time) bool { return at.Sub(r.At) > graceTime }

// findFiredAhead finds deliveries that were due at once, at a time that is now in the future. It reads
// deliveries only after a sign of that, because many can be scheduled.
func (r *Report) findFiredAhead(ctx context.Context, st store.Store) error {
	later := slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
		return receiver.Scheduled+receiver.Retrying == 0
	})
	if len(later) == 0 {
		return nil
	}
	if !r.hasTalliesAhead {
		newest, err := st.Routes(ctx, r.At.Add(graceTime), routesRead)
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
	rows, err := st.Deliveries(ctx, store.Filter{
		Receiver: receiver.Key, Status: waybill.Pending, Since: r.At.Add(graceTime), Limit: claimedRead,
	})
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
	var ids []int64
	for _, row := range rows {
		if row.DueAt.Sub(firedAt[row.EventID]) < time.Second {
			first = clock.EarliestSet(first, row.DueAt)
			ids = append(ids, row.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	remedy := problem.Remedy{
		Advice:  "if the clock is right now, run all deliveries that are due from then on:",
		Command: command.RetryEarlySince(receiver.Key, first),
	}
	if len(ids) < len(rows) { // the others are scheduled
		remedy.Advice = "if the clock is right now, run these, and check the status again:"
		remedy.Command = command.RetryEarly(ids[:min(len(ids), idsShown)])
	}
	r.addFor(receiver, problem.Finding{
		Kind: problem.Clock, Deliveries: int64(len(ids)),
		What:    fmt.Sprintf("deliveries to %s were fired at %s, and wait until then", receiver.Name, r.clock(first)),
		Details: []string{"that is in the future, because the database's clock was set back"},
		Remedy:  remedy,
	})
	return nil
}
