package problem

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const DifferentReceivers Kind = "different_receivers"

var differentReceiversKind = definition{
	Kind: DifferentReceivers,
	Meaning: "Some workers don't declare a receiver and are delaying its deliveries. Waybill allows 10 minutes for a " +
		"deployment before it reports this.",
	Remedy: always("Give each service its own lane, and run the same release on all of a lane's workers. "+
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
