package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// findShortLeases finds lanes whose messages wait longer in the queue than their lease.
func (r *Report) findShortLeases(ctx context.Context, st store.Store) error {
	begin := r.At.Add(-2 * rateSpan)
	for _, lane := range r.Lanes {
		if _, _, many := r.expiredIn(lane, begin, nil); !many {
			continue
		}
		changed, err := r.changedLimits(ctx, st, begin.Add(-lane.lease()))
		if err != nil {
			return err
		}
		if expired, taken, many := r.expiredIn(lane, begin, changed); many {
			r.add(problem.Finding{
				Kind: problem.LeaseTooShort, Lane: lane.Name, Deliveries: expired,
				What: fmt.Sprintf("%s of %s in the lane %s came after their lease had expired",
					words.Grouped(expired), words.Count(taken, "message", "messages"), lane.Name),
			})
		}
	}
	return nil
}

// expiredIn counts the stale messages of a lane since a time, except those of some receivers.
func (r *Report) expiredIn(lane *Lane, begin time.Time, except map[string]bool) (expired, taken int64, many bool) {
	const few = 20
	for _, receiver := range r.Receivers {
		if receiver.Lane != lane.Name || except[receiver.Key] {
			continue
		}
		for _, tally := range since(receiver.tallies, begin) {
			expired += tally.Expired
			taken += tally.Expired + tally.Succeeded + tally.Failed + tally.Retried
		}
	}
	return expired, taken, expired >= few && expired*10 >= taken
}

// findOldPauses finds pauses that an operator has probably forgotten. Other pauses of
// operators are no problem.
func (r *Report) findOldPauses() {
	for _, pause := range r.Pauses {
		if pause.Cause != "" || r.At.Sub(pause.Since) < recentTime && !r.isAhead(pause.Since) {
			continue
		}
		_, deliveries, wait := r.wait(slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
			return pause.Receiver != receiver.Key && (pause.Receiver != "" || pause.Lane != receiver.Lane)
		}))
		if deliveries == 0 {
			continue
		}
		what := cmp.Or(pause.Receiver, "the lane "+pause.Lane)
		r.add(problem.Finding{
			Kind: problem.Paused, Receivers: []string{pause.Receiver}, Lane: pause.Lane,
			Since: pause.Since, Deliveries: deliveries,
			What: fmt.Sprintf("%s is paused since %s by %s: %s",
				what, r.clock(pause.Since), Brief(pause.By), Brief(pause.Reason)),
			Remedy: problem.Remedy{
				Advice:  wait + "; if the reason is gone:",
				Command: command.Resume(pause.Lane, pause.Receiver),
			},
		})
	}
}

// findDifferentReceivers finds processes that declare other receivers than most, for longer
// than a deployment takes.
func (r *Report) findDifferentReceivers() {
	began := map[string]time.Time{} // when the first process with a digest started
	var different []string
	for _, process := range r.Processes {
		began[process.Digest] = clock.EarliestSet(began[process.Digest], process.StartedAt)
		if process.Differs != "" {
			different = append(different, ProcessName(process.ID)+" "+process.Differs)
		}
	}
	undeclared := func(p Problem) bool { return problem.Kind(p.Kind) == problem.Undeclared } // the same cause
	if len(different) == 0 || slices.ContainsFunc(r.Problems, undeclared) {
		return
	}
	since := clock.Latest(slices.Collect(maps.Values(began))...)
	if r.At.Sub(since) >= deploymentTime {
		r.add(problem.Finding{
			Kind: problem.DifferentReceivers, Since: since,
			What: fmt.Sprintf("processes declare different receivers since %s: %s", r.clock(since), names(different)),
		})
	}
}

// findForeignMessages finds lanes that share their queue. The other program's workers can take
// their messages.
func (r *Report) findForeignMessages() {
	for _, lane := range r.Lanes {
		if lane.Queue != nil && lane.Queue.Foreign || slices.Contains(r.foreign, lane.Name) {
			r.add(problem.Finding{
				Kind: problem.ForeignMessages, Lane: lane.Name,
				What: fmt.Sprintf("the queue of lane %s has messages of another program, which workers leave there",
					lane.Name),
			})
		}
	}
}

// findPolling finds relays that should get notifications and do not. Behind a pooler in
// transaction mode none arrive, which is the choice of an operator.
func (r *Report) findPolling() {
	lanes, reason := r.lanesWith(func(relay Process) string {
		if r.At.Sub(relay.StartedAt) < graceTime || strings.Contains(relay.Queue.Polling, store.ErrNoNotifications.Error()) {
			return ""
		}
		return relay.Queue.Polling
	})
	if len(lanes) > 0 {
		r.add(problem.Finding{
			Kind: problem.Polling, Lane: single(lanes),
			What: fmt.Sprintf("relays of %s get no notifications, so deliveries begin up to a second later",
				laneNames(lanes)),
			Details: []string{Brief(reason)},
		})
	}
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
