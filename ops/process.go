package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/heartbeat"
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
	steady := slices.DeleteFunc(slices.Clone(r.Processes), func(process Process) bool {
		return r.At.Sub(process.StartedAt) < heartbeat.Alive // it can crash again and again
	})
	if len(steady) == 0 {
		steady = r.Processes
	}
	if len(steady) == 0 {
		return
	}
	count := map[string]int{}
	for _, process := range steady {
		count[process.Digest]++
	}
	usual := slices.MaxFunc(steady, func(a, b Process) int {
		return cmp.Or(count[a.Digest]-count[b.Digest], a.StartedAt.Compare(b.StartedAt)) // a release replaces older ones
	})
	for i := range r.Processes {
		r.Processes[i].Differs = difference(r.Processes[i], usual)
	}
}

// difference says what differs in the receivers of two processes, or "".
func difference(process, usual Process) string {
	if process.Digest == usual.Digest {
		return ""
	}
	var parts []string
	lacks, adds := heartbeat.Difference(usual.Receivers, process.Receivers)
	if len(lacks) > 0 {
		parts = append(parts, "lacks "+names(lacks))
	}
	if len(adds) > 0 {
		parts = append(parts, "adds "+names(adds))
	}
	return cmp.Or(strings.Join(parts, ", "), "has other options")
}

const namesShown = 5

// names lists names, as in "a, b and c". It shortens long lists.
func names(all []string) string {
	shown := slices.Clone(all[:min(len(all), namesShown)])
	if more := len(all) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("%d more", more))
	}
	if last := len(shown) - 1; last > 0 {
		return strings.Join(shown[:last], ", ") + " and " + shown[last]
	}
	return strings.Join(shown, "")
}

// declares reports whether a running process declares the receiver.
func (r *Report) declares(receiver string) bool {
	return slices.ContainsFunc(r.Processes, func(p Process) bool { return slices.Contains(p.Receivers, receiver) })
}
