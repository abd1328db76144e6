package legacy

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Limits that keep status --json cheap on a large database.
const (
	scannedBytes = 200 << 20 // size of the tables × receivers, because each count reads the whole history
	listedRows   = 10_000
)

// oldStatus reads what only the old keys of the status need. A key is null if its query fails,
// because the rest of the status is more important.
type oldStatus struct {
	*ops.Report
	ctx    context.Context
	store  store.Store
	small  bool
	queued map[string]*int // by receiver
}

// StatusJSON adds the old keys to the output of status. withLive adds the key live, which --admin asked for.
func StatusJSON(ctx context.Context, st store.Store, report *ops.Report, withLive bool) any {
	s := oldStatus{Report: report, ctx: ctx, store: st, queued: map[string]*int{}}
	s.small = report.Database.Bytes*int64(len(report.Receivers)+1) <= scannedBytes
	receivers, unknown := []extended{}, []string{}
	var scheduled, running int64
	for _, r := range report.Receivers {
		s.queued[r.Key] = new(int)
		if r.Waiting > 0 {
			s.queued[r.Key] = s.count(r.Key, waybill.Queued)
		}
		more := s.counts(r.Key, r.Failed, r.Running)
		maps.Copy(more, keys{
			"key": r.Key, "known": r.Declared || r.Subscribed, "owed": r.Owed(),
			"oldest_owed_seconds": max(0, s.At.Sub(cmp.Or(r.Oldest, s.At)).Seconds()),
		})
		receivers = append(receivers, extended{r, more})
		scheduled += r.Scheduled
		running += r.Running
		if !r.Declared && !r.Subscribed && r.Owed() > 0 {
			unknown = append(unknown, r.Key)
		}
	}
	s.queued[""] = sum(slices.Collect(maps.Values(s.queued))...)
	more := s.counts("", report.Failed, running)
	maps.Copy(more, keys{
		"scheduled": scheduled, "receivers": receivers, "lanes": s.lanes(), "wake_ups": s.wakeUps(),
		"unknown_receivers": unknown, "unknown_events": s.unknownEvents(), "live": nil,
	})
	if withLive {
		more["live"] = s.live()
	}
	return extended{report, more}
}

// counts returns the numbers of a receiver, or of all if it is empty.
func (s oldStatus) counts(receiver string, failed, running int64) keys {
	return keys{
		"dead": failed, "orphaned": 0, "claimed": sum(s.queued[receiver], new(int(running))),
		"succeeded": s.count(receiver, waybill.Succeeded), "cancelled": s.count(receiver, waybill.Cancelled),
	}
}

func (s oldStatus) count(receiver string, status waybill.Status) *int {
	if status.Settled() && !s.small {
		return nil
	}
	n, err := s.store.Matching(s.ctx, store.Filter{Receiver: receiver, Status: status})
	if err != nil {
		return nil
	}
	return &n
}

// sum returns nil if a number is unknown.
func sum(numbers ...*int) *int {
	total := 0
	for _, n := range numbers {
		if n == nil {
			return nil
		}
		total += *n
	}
	return &total
}

// list reports false unless it returns all deliveries with the status.
func (s oldStatus) list(status waybill.Status) ([]store.Delivery, bool) {
	rows, err := s.store.Deliveries(s.ctx, store.Filter{Status: status, Limit: listedRows})
	return rows, err == nil && len(rows) < listedRows
}

func (s oldStatus) lanes() []extended {
	all := extendLanes(s.Lanes)
	queued, complete := s.list(waybill.Queued)
	for i, lane := range s.Lanes {
		waiting := new(int)
		var running int64
		for _, r := range s.Receivers {
			if r.Lane == lane.Name {
				waiting = sum(waiting, s.queued[r.Key])
				running += r.Running
			}
		}
		oldest := 0.0
		for _, d := range queued {
			if slices.Contains(lane.Receivers, d.Receiver) {
				oldest = max(oldest, lane.QueueLease-d.LeaseEndsAt.Sub(s.At).Seconds())
			}
		}
		slots := 0
		for _, process := range s.Processes {
			if slices.Contains(process.Lanes, lane.Name) {
				slots += process.Slots
			}
		}
		more := all[i].more
		maps.Copy(more, keys{"waiting": waiting, "running": running, "given_back": 0, "oldest_waiting_seconds": nil})
		if complete {
			more["oldest_waiting_seconds"] = oldest
		}
		if lane.Queue != nil {
			queue := keys{"consumers": slots, "oldest_seconds": nil}
			if lane.Queue.Oldest != nil {
				queue["oldest_seconds"] = lane.Queue.Oldest.Seconds()
			}
			more["queue"] = extended{lane.Queue, queue}
		}
	}
	return all
}

// unknownEvents counts pending deliveries to receivers that are declared for another event.
func (s oldStatus) unknownEvents() []keys {
	if s.Owed >= listedRows {
		return nil
	}
	pending, complete := s.list(waybill.Pending)
	if !complete {
		return nil
	}
	owed, all := map[[2]string]int{}, []keys{}
	for _, d := range pending {
		if r := s.store.Info().Registry.Receiver(d.Receiver); r != nil && r.Accepts(&waybill.Event{Name: d.Event}) != nil {
			owed[[2]string{d.Receiver, d.Event}]++
		}
	}
	for _, pair := range slices.SortedFunc(maps.Keys(owed), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		all = append(all, keys{"receiver": pair[0], "event": pair[1], "owed": owed[pair]})
	}
	return all
}

// wakeUps says whether the running relays get notifications.
func (s oldStatus) wakeUps() keys {
	found := keys{"heard": nil}
	for _, process := range s.Processes {
		if process.Queue == nil {
			continue
		}
		if process.Queue.Polling != "" {
			return keys{"heard": false, "error": process.Queue.Polling}
		}
		found["heard"] = true
	}
	return found
}

// live adds up the windows of the relays of each lane.
func (s oldStatus) live() keys {
	var lanes []keys
	for _, lane := range s.Lanes {
		var all store.QueueState
		for _, process := range s.Processes {
			if q := process.Queue; q != nil && slices.Contains(process.Lanes, lane.Name) {
				all.Size += q.Size
				all.Waiting += q.Waiting
				all.Drain += q.Drain
				all.Stalled = all.Stalled || q.Stalled
			}
		}
		found := keys{"lane": lane.Name, "owed": lane.Owed, "relays": lane.Relays}
		if all.Size > 0 {
			maps.Copy(found, keys{
				"window": all.Size, "window_waiting": all.Waiting, "drain_per_second": all.Drain, "stalled": all.Stalled,
			})
		}
		lanes = append(lanes, found)
	}
	return keys{"lanes": lanes}
}
