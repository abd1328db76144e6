package problem

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

// A lane starts its oldest deliveries first, so a receiver with little work waits for all of another's backlog. More
// workers only shorten that wait, whereas a lane of its own ends it. Each queue of an Outbox already has its own lane.

// backlogFactor is how many times more deliveries a backlog has than a receiver that is said to wait behind it.
const backlogFactor = 10

// adviseOwnLane explains a finding about receivers of one lane, if some of them are waiting behind its largest backlog.
// It leaves any other finding as it is.
func adviseOwnLane(s *read.State, found Finding, receivers ...*read.Receiver) Finding {
	bulk := largestBacklog(s, found.Lane)
	behind := read.Where(receivers, func(r *read.Receiver) bool { return bulk != nil && waitsBehind(s, r, bulk) })
	if len(behind) == 0 {
		return found
	}
	names := phrase.Receivers(read.KeysOf(behind))
	verb, lane := "is", "its own lane"
	if len(behind) > 1 {
		verb, lane = "are", "a separate lane"
	}
	found.Details = append(found.Details, fmt.Sprintf("%s %s waiting behind %s, which has %s in the same lane.",
		names, verb, bulk.Name, words.Count(bulk.Ready, "delivery", "deliveries")))
	advice := fmt.Sprintf("A lane starts its oldest deliveries first, so give %s %s, and run a relay and a worker for it. ", names, lane)
	if len(behind) < len(receivers) {
		advice += "Run `" + command.SizeLive(found.Lane) + "` to see how many slots the other receivers need. "
	}
	found.Remedy = Remedy{Advice: advice + "To see what is occupying the slots:", Command: command.Running}
	return found
}

// largestBacklog returns nil if no receiver's deliveries have been waiting for slots for a while.
func largestBacklog(s *read.State, lane string) (largest *read.Receiver) {
	for _, r := range s.ReceiversOf(lane) {
		hasBacklog := s.WaitsFor(r, read.GraceTime) && !r.IsLimited()
		if hasBacklog && (largest == nil || r.Ready > largest.Ready) {
			largest = r
		}
	}
	return largest
}

func waitsBehind(s *read.State, r, bulk *read.Receiver) bool {
	isSame := s.Renames.Current(r.Key) == s.Renames.Current(bulk.Key)
	isMuchSmaller := backlogFactor*(r.Due-r.Waits.Held) <= bulk.Ready
	getsLess := heldSlots(r) < heldSlots(bulk) || r.DonePerMinute < bulk.DonePerMinute
	// With order or limits, each delivery joins the end of the queue, however old it is.
	comesLater := r.Flow != nil || bulk.WaitsSince.Sub(r.WaitsSince) < time.Minute
	return !isSame && isMuchSmaller && getsLess && comesLater && !waitsForItsLimit(r)
}

// waitsForItsLimit is false if most deliveries that count against an order or a concurrency are still in the queue.
func waitsForItsLimit(r *read.Receiver) bool {
	if r.Waits.Reason == flow.Order || r.Waits.Reason == flow.Concurrency {
		return r.Queued <= heldSlots(r)
	}
	return r.IsLimited()
}
