package find

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// lack is a missing process, or its missing declaration of a receiver.
type lack struct {
	kind     problem.Kind
	role     read.Role
	ofOutbox bool // an outbox needs another remedy
}

// lackOf returns what a receiver's deliveries have been waiting for. Its kind is empty if they lack no process.
func lackOf(s *read.State, r *read.Receiver) lack {
	for _, role := range read.Roles {
		needed := role == read.Relay || !r.IsLimited() || r.Queued+r.Running > 0
		if needed && s.WaitsFor(r, read.RestartTime) && s.Unserved(r.Key, role) == role.Missing {
			return lack{role.Missing, role, stored.OfOutbox(r.Key)}
		}
	}
	for _, role := range read.Roles {
		if s.Owes(r, read.GraceTime) && s.Unserved(r.Key, role) == problem.Undeclared { // workers release these for seconds
			return lack{problem.Undeclared, role, stored.OfOutbox(r.Key)}
		}
	}
	return lack{}
}

// unserved finds deliveries that lack a process. All receivers with the same lack are one problem.
func unserved(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	var lacks []lack
	waiting := map[lack][]*read.Receiver{}
	for _, r := range open {
		l := lackOf(s, r)
		if waiting[l] == nil {
			lacks = append(lacks, l)
		}
		waiting[l] = append(waiting[l], r)
	}
	for _, l := range lacks {
		if l.kind == problem.Undeclared {
			found = append(found, undeclared(s, l, waiting[l]))
		} else if l.kind != "" {
			found = append(found, noProcess(s, l, waiting[l]))
		}
	}
	return found
}

// startOutbox names no relay, because only the program that calls Outbox.Run can deliver what it has recorded.
var startOutbox = problem.Remedy{
	Advice:  "start the program that calls Outbox.Run; this lists what runs:",
	Command: command.Processes,
}

func noProcess(s *read.State, l lack, waiting []*read.Receiver) problem.Finding {
	var lanes []string
	for _, r := range waiting {
		if r.Lane != "" {
			lanes = append(lanes, r.Lane)
		}
	}
	lanes = read.SortedSet(lanes)
	keys := read.KeysOf(waiting)
	what := "no " + l.role.Name + " is running"
	remedy := problem.Remedy{Advice: "start one:", Command: command.Worker}
	switch {
	case l.ofOutbox:
		what = phrase.NoOutbox(keys...)
		remedy = startOutbox
	case len(s.Processes) == 0:
		what = "no relay or worker is running"
		remedy.Command = command.Run
	case len(lanes) > 0:
		what += " for " + s.ListLanes(lanes...)
		remedy.Command = command.Start(l.role.Name, lanes...)
	case l.role == read.Relay:
		what += " for " + phrase.Receivers(keys)
		remedy.Command = command.RelayAll
	}
	last := lastOf(s, l.role, lanes)
	if last != "" {
		remedy.Advice = "if it still runs, its log has the cause; otherwise " + remedy.Advice
	}
	standby := ""
	if s.Database.Standby {
		standby = "this server is a standby: processes need the primary, and its status can differ"
	}
	since, deliveries, wait := wait(s, waiting...)
	return problem.Finding{
		Kind: l.kind, Receivers: keys, Explains: keys, Lane: single(lanes), Since: since, Deliveries: deliveries,
		What:    what + ": " + wait,
		Details: []string{last, standby, queueError(s, lanes...)},
		Remedy:  remedy,
	}
}

// lastOf names the process that served the lanes until it was killed, if there is one.
func lastOf(s *read.State, role read.Role, lanes []string) string {
	isWanted := func(lane string) bool { return slices.Contains(lanes, lane) }
	var last store.Process
	for _, process := range s.Lost {
		serves := len(lanes) == 0 || slices.ContainsFunc(process.Lanes, isWanted)
		if process.Kind == role.Name && serves && process.SeenAt.After(last.SeenAt) {
			last = process
		}
	}
	if last.ID == "" {
		return ""
	}
	return fmt.Sprintf("%s was killed or cannot write to the database: its last heartbeat was at %s",
		phrase.ProcessName(last.ID), s.Clock(last.SeenAt))
}

func undeclared(s *read.State, l lack, waiting []*read.Receiver) problem.Finding {
	keys := read.KeysOf(waiting)
	process := l.role.Name
	if !slices.ContainsFunc(keys, s.Declares) {
		process = "process"
	}
	since, deliveries, wait := waitSinceDue(s, waiting...)
	found := problem.Finding{
		Kind: problem.Undeclared, Receivers: keys, Explains: keys, Since: since, Deliveries: deliveries,
		What: fmt.Sprintf("no running %s declares %s: %s", process, phrase.Receivers(keys), wait),
	}
	if l.ofOutbox {
		found.What = phrase.NoOutbox(keys...) + ": " + wait
		found.Remedy = startOutbox
	}
	return found
}

// lostRuns finds the runs that a killed worker has left. They start again when their leases end. After that they
// only wait for a relay, like other deliveries. During a pause they would not start anyway.
//
// It reports them alongside any other cause. Once they are old, they also explain why their receiver is late.
func lostRuns(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, r := range s.Receivers {
		var ids, workers, explains []string
		var since, restart time.Time
		for _, run := range slices.Backward(r.LostRuns) {
			if run.LeaseEndsAt.After(s.At) && !r.IsPausedByOperator() && !r.IsPausedKey(run.Target) {
				ids, workers = append(ids, fmt.Sprint(run.ID)), append(workers, phrase.ProcessName(run.ClaimedBy))
				since, restart = clock.EarliestSet(since, run.TakenAt), clock.Latest(restart, run.LeaseEndsAt)
				if slices.Contains(open, r) && s.IsOlder(run.DueAt, read.LateAfter) {
					explains = []string{r.Key}
				}
			}
		}
		if len(ids) == 0 {
			continue
		}
		which := "delivery " + ids[0] + " runs again at "
		if len(ids) > 1 {
			which = "deliveries " + phrase.List(ids) + " run again by "
		}
		found = append(found, about(r, problem.Finding{
			Kind: problem.LostRuns, Explains: explains, Since: since, Deliveries: int64(len(ids)),
			What: fmt.Sprintf("%s was killed or could no longer write to the database during %s of %s",
				phrase.List(read.SortedSet(workers)), words.Count(len(ids), "run", "runs"), r.Name),
			Details: []string{which + s.Clock(restart) + ", when the lease ends"},
		}))
	}
	return found
}

// crashing finds workers that end again and again soon after their start. Each of them
// counts as running for half a minute, so there seem to be enough.
func crashing(s *read.State, open []*read.Receiver) []problem.Finding {
	const atLeast = 3
	ended := read.Where(s.Lost, func(p store.Process) bool {
		return p.Kind == "worker" && p.SeenAt.Sub(p.StartedAt) < read.LateAfter && s.Age(p.SeenAt) < read.LateAfter
	})
	if len(ended) < atLeast {
		return nil
	}
	waiting := read.Where(open, func(r *read.Receiver) bool {
		servedIt := func(p store.Process) bool { return slices.Contains(p.Lanes, r.Lane) }
		return slices.ContainsFunc(ended, servedIt) && s.WaitsFor(r, read.GraceTime)
	})
	_, deliveries, _ := wait(s, waiting...)
	slices.SortFunc(ended, func(a, b store.Process) int { return a.SeenAt.Compare(b.SeenAt) })
	first, last := ended[0], ended[len(ended)-1]
	return []problem.Finding{{
		Kind: problem.Crashing, Explains: read.KeysOf(waiting), Since: first.SeenAt, Deliveries: deliveries,
		What: fmt.Sprintf("workers crash: %d ended soon after their start since %s, the last one (%s) at %s",
			len(ended), s.Clock(first.SeenAt), phrase.ProcessName(last.ID), s.Clock(last.SeenAt)),
		Details: []string{"their logs say why; what they ran is sent again when its lease has expired"},
	}}
}
