package find

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/flow"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// late finds deliveries that wait too long although everything runs. The receivers of a
// lane share its slots, so they are one problem.
func late(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, lane := range s.Lanes {
		receivers := read.Where(open, func(r *read.Receiver) bool {
			wasLimited := r.Flow != nil && waitsInEmptyQueue(s, r, read.LateAfter) // its messages are new, not lost
			return r.Lane == lane.Name && s.WaitsFor(r, read.LateAfter) && !willBeDone(r) && !r.IsLimited() && !wasLimited
		})
		if len(receivers) > 0 && s.HasWorked(lane.Name, read.GraceTime) {
			found = append(found, lateLane(s, lane.Name, receivers))
		}
	}
	return found
}

func lateLane(s *read.State, lane string, receivers []*read.Receiver) problem.Finding {
	keys := read.KeysOf(receivers)
	verb := "is"
	if len(keys) > 1 {
		verb = "are"
	}
	var in, done float64
	var hasShare, hasLong bool
	for _, r := range receivers {
		done += r.DonePerMinute
		if r.InPerMinute != nil {
			in += *r.InPerMinute
		}
		hasShare = hasShare || r.Keys(flow.Share) > 0 // such a key waits although slots are free
		hasLong = hasLong || hasLongRun(s, r)
	}
	slots, busy := s.Slots(lane)
	remedy := problem.Remedy{Advice: "this shows who holds them:", Command: command.Running}
	if (busy >= slots || hasShare) && !hasLong {
		remedy = moreWorkers(s, lane, keys[0])
	}
	since, deliveries, wait := wait(s, receivers...)
	return problem.Finding{
		Kind: problem.Late, Receivers: keys, Explains: keys, Lane: lane, Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("%s %s late: %s", phrase.Receivers(keys), verb, wait),
		Details: []string{fmt.Sprintf("%s; %d of %d slots of the lane are busy", ratesText(in, done), busy, slots)},
		Remedy:  remedy,
	}
}

func ratesText(in, done float64) string {
	return fmt.Sprintf("%.0f come in and %.0f are done each minute", in, done)
}

// moreWorkers advises "bridge worker" only if the lane has such a process. That command cannot serve an outbox,
// a queue inside one process, or a lane that runs in its relay.
func moreWorkers(s *read.State, lane, receiver string) problem.Remedy {
	const advice = "all runs are short, so %s helps, unless the destination is at its limit"
	if stored.OfOutbox(receiver) {
		more := "another process of your program"
		if stored.AsynqQueue(receiver) != "" {
			more = "another Asynq server or a higher Concurrency"
		}
		return problem.Remedy{Advice: fmt.Sprintf(advice, more) + "; this shows the slots:", Command: command.Processes}
	}
	relays := map[string]bool{}
	for _, relay := range s.RelaysOfLane(lane) {
		relays[phrase.ProcessName(relay.ID)] = true
	}
	isAlone := func(p store.Process) bool {
		return p.Kind == "worker" && slices.Contains(p.Lanes, lane) && !relays[phrase.ProcessName(p.ID)]
	}
	if slices.ContainsFunc(s.Processes, isAlone) {
		return problem.Remedy{Advice: fmt.Sprintf(advice, "another worker") + ":", Command: command.Start("worker", lane)}
	}
	return problem.Remedy{Advice: fmt.Sprintf(advice, "another process") + ":", Command: command.Run}
}

// limited finds backlogs that grow because of a limit. One that shrinks is the purpose of the limit.
func limited(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, r := range open {
		hasOtherCause := r.IsBlocked() || r.Waits.Held > 0 || (r.EndpointsFail && r.Waits.Reason == flow.Deferred)
		if !r.IsLimited() || !s.WaitsFor(r, read.LateAfter) || !r.Grows || r.JustFreed || hasOtherCause {
			continue
		}
		grows := problem.Finding{
			Kind: problem.Limited, Since: r.WaitsSince, Deliveries: r.Waits.Limited,
			What: fmt.Sprintf("the backlog of %s grows: %s", r.Name, r.Waits.Text),
		}
		if r.InPerMinute != nil {
			grows.Details = []string{ratesText(*r.InPerMinute, r.DonePerMinute)}
		}
		if r.Waits.Reason == flow.Order || r.Waits.Reason == flow.Deferred {
			grows.Remedy = problem.Remedy{
				Advice:  "more workers do not help, but shorter runs or more keys do; this shows the runs:",
				Command: command.Running,
			}
		}
		found = append(found, causeOf(r, grows))
	}
	return found
}

// quiet is one problem for all receivers, because one program fires their events.
func quiet(s *read.State, open []*read.Receiver) []problem.Finding {
	receivers := read.Where(open, func(r *read.Receiver) bool { return r.UnusuallyQuiet })
	if len(receivers) == 0 {
		return nil
	}
	keys := read.KeysOf(receivers)
	var last time.Time
	for _, r := range receivers {
		last = clock.Latest(last, r.Tallies[len(r.Tallies)-1].Minute)
	}
	return []problem.Finding{{
		Kind: problem.Quiet, Receivers: keys, Since: last,
		What: fmt.Sprintf("nothing has arrived for %s since %s, although this hour is usually busy",
			phrase.Receivers(keys), s.Clock(last)),
	}}
}
