// Package read reads the state of a store. Its values are complete when they are returned, and other packages never
// change them. There are four, and each costs more statements than the one before:
//
//   - [Names] has the lanes and the receivers, for actions that only need to check a name.
//   - [Overview] adds the time, the processes and the pauses.
//   - [Backlog] adds the deliveries of each receiver, and why they wait.
//   - [State] adds everything else that package problem needs.
//
// Functions make one call after the other, because the store can be inside a transaction.
package read

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/store"
)

const (
	// RestartTime is how long deliveries may wait without a process. Its heartbeats count for
	// another half a minute after its end.
	RestartTime = 30 * time.Second
	// GraceTime is how long attempts may fail, or receivers be undeclared, before it is a problem. A
	// deployment and a restarted destination are faster.
	GraceTime = 2 * time.Minute
	// LateAfter is how long due deliveries may wait, unless they will be done soon.
	LateAfter = 5 * time.Minute
	// PersistentAfter is how long single deliveries may fail while others arrive. By default that
	// is nine attempts.
	PersistentAfter = 10 * time.Minute
	// DeploymentTime is the longest time in which releases may differ.
	DeploymentTime = 10 * time.Minute
	// OverdueAfter is how long due work may go without success, whatever the cause is.
	OverdueAfter = 15 * time.Minute
	// DoneSoon is the time in which a backlog must be done.
	DoneSoon = 30 * time.Minute
	// RecentTime is how long failed deliveries and an operator's pause count as new.
	RecentTime = 24 * time.Hour

	// lostFor is how long the status names a process that ended without a stop.
	lostFor = time.Hour
)

// Overview has what decides when deliveries run.
type Overview struct {
	Names                     // from the declarations and the processes
	At        time.Time       // by the database's clock
	Processes []store.Process // the running ones, by id; only relays have a Queue
	Lost      []store.Process // ended in the last hour without a stop
	Inboxes   []Inbox         // the running ones, by id
	Pauses    []store.Pause   // of lanes and receivers
	Lanes     []*Lane         // of the declarations and the running processes, by name

	Reports map[string]store.QueueState // of the running relays and workers, by id
}

// Inbox is a RabbitMQ Inbox in one process.
type Inbox struct {
	store.InboxState
	Process string `json:"process" dashboard:"show"`
	Service string `json:"service" dashboard:"show"`
}

// Lane is the state of one lane.
type Lane struct {
	Name            string
	AsynqQueue      string        // of an Asynq Outbox
	QueueLease      time.Duration // 0 if no relay runs, and this program does not declare the lane
	Pause           *store.Pause
	Relays, Workers int
	Foreign         bool // running workers have found messages of another program
}

// OverviewOf reads an Overview.
func OverviewOf(ctx context.Context, st store.Store) (*Overview, error) {
	now, err := st.Now(ctx)
	if err != nil {
		return nil, err
	}
	pauses, err := st.Pauses(ctx)
	if err != nil {
		return nil, err
	}
	processes, err := st.Processes(ctx)
	if err != nil {
		return nil, err
	}
	own, err := identity.Of(ctx, st)
	if err != nil {
		return nil, err
	}
	o := &Overview{At: now, Reports: map[string]store.QueueState{}}
	o.addProcesses(processes)
	registry := st.Info().Registry
	o.Names = Names{
		Registry: registry, Renames: renamesOf(registry, processes), Identity: own,
		processes: slices.Concat(o.Processes, o.Lost), // a killed relay has reported the lanes too
	}
	o.addPauses(pauses)
	o.addLanes()
	return o, nil
}

// addProcesses separates the running processes from those that stopped their heartbeats. A process that was stopped
// has deleted its row.
func (o *Overview) addProcesses(all []store.Process) {
	for _, process := range all {
		reported := *cmp.Or(process.Queue, &store.QueueState{})
		if process.Kind == "worker" {
			process.Queue = nil
		}
		switch age := o.Age(process.SeenAt); {
		case reported.Inbox != nil && age <= heartbeat.Alive:
			o.Inboxes = append(o.Inboxes, Inbox{InboxState: *reported.Inbox, Process: process.ID, Service: reported.Service})
		case reported.Inbox != nil: // its messages go back to RabbitMQ
		case age <= heartbeat.Alive:
			o.Reports[process.ID] = reported
			o.Processes = append(o.Processes, process)
		case age <= lostFor:
			o.Lost = append(o.Lost, process)
		}
	}
}

func (o *Overview) addLanes() {
	byName := map[string]*Lane{}
	lane := func(name string) *Lane {
		if byName[name] == nil {
			byName[name] = &Lane{Name: name, AsynqQueue: o.AsynqQueueOf(name)}
		}
		return byName[name]
	}
	for name, options := range o.Registry.Lanes() {
		lane(name).QueueLease = options.QueueLease
	}
	for _, process := range o.Processes {
		for _, name := range process.Lanes {
			lane := lane(name)
			if process.Kind == "worker" {
				lane.Workers++
				lane.Foreign = lane.Foreign || slices.Contains(o.Reports[process.ID].Foreign, name)
				continue
			}
			lane.Relays++
			if process.Queue != nil {
				lane.QueueLease = cmp.Or(time.Duration(process.Queue.Lease*float64(time.Second)), lane.QueueLease)
			}
		}
	}
	for _, pause := range o.Pauses {
		if lane := byName[pause.Lane]; lane != nil && pause.Receiver == "" {
			lane.Pause = &pause
		}
	}
	o.Lanes = slices.SortedFunc(maps.Values(byName), func(a, b *Lane) int { return cmp.Compare(a.Name, b.Name) })
}

// Lane returns a lane by name, or nil.
func (o *Overview) Lane(name string) *Lane {
	for _, lane := range o.Lanes {
		if lane.Name == name {
			return lane
		}
	}
	return nil
}

// Age returns how long ago a time was.
func (o *Overview) Age(at time.Time) time.Duration { return o.At.Sub(at) }

// IsOlder reports whether a time is set, and at least that long ago.
func (o *Overview) IsOlder(at time.Time, length time.Duration) bool {
	return !at.IsZero() && o.Age(at) >= length
}

// IsAhead reports whether a time that should be past is in the future. It allows for the time that a
// status takes.
func (o *Overview) IsAhead(at time.Time) bool { return at.Sub(o.At) > GraceTime }

// Clock formats a time, with the date unless that is today.
func (o *Overview) Clock(at time.Time) string { return phrase.Clock(at, o.At) }

// UTC is Clock with the zone.
func (o *Overview) UTC(at time.Time) string { return o.Clock(at) + " UTC" }

// SortedSet sorts names in place, and removes the repeated ones.
func SortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// Where returns a new slice with the elements that match.
func Where[T any](all []T, match func(T) bool) (found []T) {
	for _, element := range all {
		if match(element) {
			found = append(found, element)
		}
	}
	return found
}
