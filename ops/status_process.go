package ops

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// lostFor is how long the status names a process that ended without a stop.
const lostFor = time.Hour

// Process is a relay or a worker.
type Process struct {
	store.Process
	// Differs says how its receivers differ from those of most running processes.
	Differs string `json:"differs,omitempty"`
	Lost    bool   `json:"lost,omitempty"` // its heartbeats ended without a stop
}

// addProcesses separates the running processes from those that stopped their heartbeats. A
// process that was stopped has deleted its row.
func (r *Report) addProcesses(all []store.Process) {
	r.Processes, r.Lost = []Process{}, []Process{}
	for _, process := range all {
		var foreign []string
		if process.Kind == "worker" && process.Queue != nil { // in a report, only relays have a queue
			foreign = process.Queue.Foreign
			process.Queue = nil
		}
		switch age := r.At.Sub(process.SeenAt); {
		case age <= heartbeat.Alive:
			r.foreign = append(r.foreign, foreign...)
			r.Processes = append(r.Processes, Process{Process: process})
		case age <= lostFor:
			r.Lost = append(r.Lost, Process{Process: process, Lost: true})
		}
	}
}

// addDifferences says how the receivers of each process differ from the usual ones. Only its own program
// declares a subscriber, so a process that differs only in subscribers is compared with its own kind.
func (r *Report) addDifferences() {
	usual := r.usual(r.Processes)
	for i, process := range r.Processes {
		if process.Digest == usual.Digest {
			continue
		}
		var parts []string
		lacks, adds := heartbeat.Difference(usual.Receivers, process.Receivers)
		if lacks = r.withoutSubscribers(lacks); len(lacks) > 0 {
			parts = append(parts, "lacks "+names(lacks))
		}
		if adds = r.withoutSubscribers(adds); len(adds) > 0 {
			parts = append(parts, "adds "+names(adds))
		}
		if len(parts) == 0 && process.Digest != r.usual(r.withReceiversOf(process)).Digest {
			parts = append(parts, "has other options")
		}
		r.Processes[i].Differs = strings.Join(parts, ", ")
	}
}

// usual returns a process with the most frequent declarations.
func (r *Report) usual(processes []Process) Process {
	steady := slices.DeleteFunc(slices.Clone(processes), func(process Process) bool {
		return r.At.Sub(process.StartedAt) < heartbeat.Alive // it can crash again and again
	})
	if len(steady) == 0 {
		steady = processes
	}
	if len(steady) == 0 {
		return Process{}
	}
	count := map[string]int{}
	for _, process := range steady {
		count[process.Digest]++
	}
	return slices.MaxFunc(steady, func(a, b Process) int {
		return cmp.Or(count[a.Digest]-count[b.Digest], a.StartedAt.Compare(b.StartedAt)) // a release replaces older ones
	})
}

// withReceiversOf returns the running processes that declare the same receivers as one of them.
func (r *Report) withReceiversOf(process Process) []Process {
	return slices.DeleteFunc(slices.Clone(r.Processes), func(other Process) bool {
		lacks, adds := heartbeat.Difference(process.Receivers, other.Receivers)
		return len(lacks)+len(adds) > 0
	})
}

func (r *Report) withoutSubscribers(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool {
		return slices.ContainsFunc(r.subscriptions, func(s port.Subscription) bool {
			return r.renames.current(s.Receiver) == r.renames.current(key)
		})
	})
}

// declares reports whether a running process declares the receiver.
func (r *Report) declares(receiver string) bool {
	return slices.ContainsFunc(r.Processes, func(p Process) bool { return slices.Contains(p.Receivers, receiver) })
}

func (r *Report) alive(process string) bool {
	return slices.ContainsFunc(r.Processes, func(p Process) bool { return p.ID == process })
}

// slots returns the slots of all workers of a lane, or of all workers if lane is empty.
func (r *Report) slots(lane string) (slots, busy int) {
	for _, process := range r.Processes {
		if process.Kind == "worker" && (lane == "" || slices.Contains(process.Lanes, lane)) {
			slots += process.Slots
			busy += process.Running
		}
	}
	return slots, busy
}

// hasWorked reports whether a worker of the lane has run for a time. A new one has no rate yet.
func (r *Report) hasWorked(lane string, length time.Duration) bool {
	return slices.ContainsFunc(r.Processes, func(process Process) bool {
		return process.Kind == "worker" && slices.Contains(process.Lanes, lane) && r.At.Sub(process.StartedAt) >= length
	})
}

// oldRelays returns the names of the lane's running relays that ignore order and limits.
func (r *Report) oldRelays(lane string) (old []string) {
	for _, process := range r.Processes {
		if process.Queue != nil && !process.Queue.Flow && slices.Contains(process.Lanes, lane) {
			old = append(old, ProcessName(process.ID))
		}
	}
	return old
}

// RelayRuns reports whether a relay runs, for any lane.
func RelayRuns(ctx context.Context, st store.Store) (bool, error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(now.Processes, func(process Process) bool { return process.Kind == "relay" }), nil
}
