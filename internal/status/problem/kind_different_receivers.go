package problem

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const DifferentReceivers Kind = "different_receivers"

var differentReceiversKind = definition{
	Kind: DifferentReceivers,
	Meaning: "Workers are getting messages for a receiver that they don't declare, which delays its deliveries. A deployment " +
		"doesn't count.",
	Remedy: always("Give each program its own lane, and run the same release on all of a lane's workers. "+
		"To list the processes:", command.Processes),
}

// refusalCost is the delay of a delivery whose message goes to a worker without its receiver.
const refusalCost = 5 * time.Second

// isHeldUp reports whether refusals cost a minute. A few of them in a row are normal, but in an order they add up.
func isHeldUp(s *read.State, r *read.Receiver) bool {
	since := clock.EarliestSet(r.PendingSince, r.QueuedSince)
	if !r.IsOrdered() {
		return s.IsOlder(since, time.Minute) && !willBeDone(r)
	}
	addsUp := r.Waiting-r.Waits.Held >= int64(time.Minute/refusalCost)
	return s.IsOlder(since, time.Minute) || (addsUp && s.IsOlder(since, 3*refusalCost))
}

// lacking returns the running processes that do not declare a receiver, although others do. It leaves out the old
// or new release of a deployment that may still be in progress.
func lacking(s *read.State, r *read.Receiver) []store.Process {
	declares := func(p store.Process) bool { return slices.Contains(p.Receivers, r.Key) }
	declaring := read.Where(s.Processes, declares)
	if len(declaring) == 0 {
		return nil
	}
	first := slices.MinFunc(declaring, func(a, b store.Process) int { return a.StartedAt.Compare(b.StartedAt) })
	return read.Where(s.Processes, func(p store.Process) bool {
		isDeployment := read.IsSameService(p, first) &&
			s.Age(clock.Latest(p.StartedAt, first.StartedAt)) < read.DeploymentTime
		return !declares(p) && !isDeployment
	})
}

// sharedQueues finds services whose workers take each other's messages. That is never a deployment, so it doesn't wait for
// any harm. The same lane alone proves nothing, because each service can have its own queue server.
func sharedQueues(s *read.State, open []*read.Receiver) (found []Finding) {
	services, receivers := map[string][]string{}, map[string][]string{} // by lane
	for _, p := range s.Processes {
		report := s.Reports[p.ID]
		for _, key := range report.Undeclared {
			// A worker that declares another service's name has the problem NameTaken, and a hand-over leaves messages behind.
			if report.Service == "" || !s.Owners.IsOthers(key, report.Service) || slices.Contains(p.Receivers, key) ||
				s.Owners.HasMoved(key, report.Service) || stored.OfOutbox(key) {
				continue
			}
			owner := s.Owners.Receiver(key)
			services[owner.Lane] = append(services[owner.Lane], owner.Service, report.Service)
			receivers[owner.Lane] = append(receivers[owner.Lane], key)
		}
	}
	for _, lane := range slices.Sorted(maps.Keys(services)) {
		names, moving := read.SortedSet(services[lane]), s.Owners.Receiver(slices.Min(receivers[lane])).Service
		queue := s.Namespace + "-" + moving + "-" + lane
		heldUp := read.Where(open, func(r *read.Receiver) bool { return slices.Contains(receivers[lane], r.Key) && isHeldUp(s, r) })
		found = append(found, Finding{
			Kind: DifferentReceivers, Lane: lane, Receivers: read.SortedSet(receivers[lane]), Explains: read.KeysOf(heldUp),
			What: fmt.Sprintf("the services %s share the queue of lane %s, so their workers take each other's messages",
				phrase.List(names), lane),
			Remedy: Remedy{
				Advice: fmt.Sprintf("That delays deliveries, but doesn't lose any. Give %[1]s its own queue, by adding "+
					"`reg.AddLane(%[2]q, waybill.LaneOptions{Queue: %[3]q})` to its declarations, or `lanes: {%[2]s: {queue: %[3]s}}` "+
					"to its receivers file. If it already declares that lane, set the queue there. After that deploy, check that the problem clears:", moving, lane, queue),
				Command: command.WatchStatus,
			},
		})
	}
	return found
}

// sharedLanes finds deliveries that are held up, because their messages go to workers without their receiver.
func sharedLanes(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		hasRate := r.Flow != nil && r.LongestRateWait() > 0
		hasOtherCause := r.IsPaused() || hasRate || r.EndpointsFail || (r.Retrying > 0 && !read.IsNotRun(r.LastError))
		if hasOtherCause || !isHeldUp(s, r) {
			continue
		}
		var workers []string
		for _, p := range lacking(s, r) {
			if slices.Contains(s.Reports[p.ID].Undeclared, r.Key) {
				workers = append(workers, phrase.ProcessName(p.ID))
			}
		}
		if len(workers) == 0 {
			continue
		}
		since, deliveries, wait := waitSinceDue(s, r)
		found = append(found, causeOf(r, Finding{
			Kind: DifferentReceivers, Since: since, Deliveries: deliveries, Stalled: true,
			What: fmt.Sprintf("%s is delayed because some workers of %s don't declare it: %s",
				r.Name, s.ListLanes(r.Lane), wait),
			Details: []string{
				"A delivery is delayed by 5 seconds each time it goes to " + phrase.List(read.SortedSet(workers)) + ".",
			},
		}))
	}
	return found
}
