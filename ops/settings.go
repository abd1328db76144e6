package ops

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/store"
)

// findShortLeases finds lanes whose messages wait longer in the queue than their lease.
func (r *Report) findShortLeases(ctx context.Context, st store.Store) error {
	begin := r.At.Add(-2 * rateSpan)
	for _, lane := range r.Lanes {
		if _, _, many := r.expiredIn(lane, begin, nil); !many {
			continue
		}
		changed, err := r.changedLimits(ctx, st, begin.Add(-time.Duration(lane.QueueLease*float64(time.Second))))
		if err != nil {
			return err
		}
		if expired, taken, many := r.expiredIn(lane, begin, changed); many {
			r.add(Problem{Kind: "lease_too_short", Lane: lane.Name, Deliveries: expired, Fix: "bridge size --live --lane " + lane.Name},
				fmt.Sprintf("%s of %s in the lane %s came after their lease had expired",
					grouped(expired), counted(taken, "message", "messages"), lane.Name),
				"they are sent twice, which wastes the time of workers; this measures the lease that the lane needs:")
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
		if pause.Cause != "" || r.At.Sub(pause.Since) < recently && !r.isAhead(pause.Since) {
			continue
		}
		_, deliveries, wait := r.wait(slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
			return pause.Receiver != receiver.Key && (pause.Receiver != "" || pause.Lane != receiver.Lane)
		}))
		if deliveries == 0 {
			continue
		}
		what, fix := "the lane "+pause.Lane, "bridge resume "+argument(pause.Lane)
		if pause.Receiver != "" {
			what, fix = pause.Receiver, "bridge resume --receiver "+argument(pause.Receiver)
		}
		r.add(Problem{Kind: "paused", Receiver: pause.Receiver, Lane: pause.Lane, Since: pause.Since, Deliveries: deliveries, Fix: fix},
			fmt.Sprintf("%s is paused since %s by %s: %s", what, r.clock(pause.Since), Brief(pause.By), Brief(pause.Reason)),
			wait+"; if the reason is gone:")
	}
}

// findDifferentReceivers finds processes that declare other receivers than most, for longer
// than a deployment takes.
func (r *Report) findDifferentReceivers() {
	began := map[string]time.Time{} // when the first process with a digest started
	var different []string
	for _, process := range r.Processes {
		began[process.Digest] = earliest(began[process.Digest], process.StartedAt)
		if process.Differs != "" {
			different = append(different, ProcessName(process.ID)+" "+process.Differs)
		}
	}
	undeclared := func(problem Problem) bool { return problem.Kind == "undeclared" } // the same cause
	if len(different) == 0 || slices.ContainsFunc(r.Problems, undeclared) {
		return
	}
	if since := slices.MaxFunc(slices.Collect(maps.Values(began)), time.Time.Compare); r.At.Sub(since) >= deployment {
		r.add(Problem{Kind: "different_receivers", Since: since, Fix: "bridge processes"},
			fmt.Sprintf("processes declare different receivers since %s: %s", r.clock(since), names(different)),
			"deploy the same release and receivers file everywhere; this lists them:")
	}
}

// findForeignMessages finds lanes that share their queue. The other program's workers can take
// their messages.
func (r *Report) findForeignMessages() {
	for _, lane := range r.Lanes {
		if lane.Queue != nil && lane.Queue.Foreign || slices.Contains(r.foreign, lane.Name) {
			r.add(Problem{Kind: "foreign_messages", Lane: lane.Name, Fix: "bridge status --watch"},
				fmt.Sprintf("the queue of lane %s has messages of another program, which workers leave there", lane.Name),
				"declare the lane with its own queue, and then check:")
		}
	}
}

// findPolling finds relays that should get notifications and do not. Behind a pooler in
// transaction mode none arrive, which is the choice of an operator.
func (r *Report) findPolling() {
	lanes, reason := r.lanesWith(func(relay Process) string {
		if r.At.Sub(relay.StartedAt) < grace || strings.Contains(relay.Queue.Polling, store.ErrNoNotifications.Error()) {
			return ""
		}
		return relay.Queue.Polling
	})
	if len(lanes) > 0 {
		r.add(Problem{Kind: "polling", Lane: single(lanes), Fix: "bridge processes"},
			fmt.Sprintf("relays of %s get no notifications, so deliveries begin up to a second later", laneNames(lanes)),
			Brief(reason))
	}
}

// serverProcess matches only the end, because the name of an application can be any text.
var serverProcess = regexp.MustCompile(`, pid (\d+)$`)

// findOldTransaction finds a transaction that makes claims slow, because the database has to
// keep every row that was deleted since it began.
func (r *Report) findOldTransaction() {
	since := r.Database.OldestTransaction
	if since.IsZero() || r.At.Sub(since) < late {
		return
	}
	next, fix := "end it in the program that has it, and watch the claims:", "bridge status --watch"
	if pid := serverProcess.FindStringSubmatch(r.Database.Transaction); pid != nil {
		next, fix = "if it is not needed, end it:", fmt.Sprintf(`psql "$WAYBILL_STORE" -c 'SELECT pg_terminate_backend(%s)'`, pid[1])
	}
	r.add(Problem{Kind: "old_transaction", Since: since, Fix: fix},
		fmt.Sprintf("a transaction is open since %s, which slows down all claims", r.clock(since)),
		Brief(r.Database.Transaction), next)
}

// findNoStandby explains the wait of every receiver, because no take or outcome can commit.
func (r *Report) findNoStandby() {
	setting := r.Database.MissingStandby
	if setting == "" {
		return
	}
	since, deliveries, wait := r.wait(r.affected("no_standby", func(*Receiver) bool { return true }))
	fix := `psql "$WAYBILL_STORE" -c 'SELECT application_name, state, sync_state FROM pg_stat_replication'`
	r.add(Problem{Kind: "no_standby", Since: since, Deliveries: deliveries, Fix: fix},
		"commits wait for a synchronous standby that does not answer: "+wait,
		Brief(fmt.Sprintf("synchronous_standby_names = '%s'", setting)),
		"nothing is lost: start the standby, or change the setting; this lists the connected ones:")
}

// findRowSecurity leaves the receivers to other problems, because a policy may pass all rows.
func (r *Report) findRowSecurity() {
	if r.Database.RowSecurity == "" {
		return
	}
	r.add(Problem{Kind: "row_security", Fix: `psql "$WAYBILL_STORE" -c ` + argument(r.Database.RowSecurityFix)},
		Brief(r.Database.RowSecurity),
		"hidden deliveries do not run, and can be missing from this status",
		"nothing is lost: as the owner of the tables, let these roles see all rows:")
}
