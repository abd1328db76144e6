package ops

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Report is the state of an outbox.
type Report struct {
	OK         bool          `json:"ok"` // there is no problem
	At         time.Time     `json:"at"` // by the database's clock
	Owed       int64         `json:"owed"`
	Estimated  bool          `json:"estimated,omitempty"` // the numbers of some Receivers, and so their sums
	Failed     int64         `json:"failed"`
	OldestOwed float64       `json:"oldest_owed_seconds"` // since it was due for the first time
	Problems   []Problem     `json:"problems"`            // most urgent first
	Receivers  []*Receiver   `json:"receivers"`           // by key
	Lanes      []*Lane       `json:"lanes"`               // by name
	Processes  []Process     `json:"processes"`           // the running ones, by id
	Lost       []Process     `json:"lost_processes"`      // ended in the last hour without a stop
	Database   Database      `json:"database"`
	Pauses     []store.Pause `json:"pauses"` // of lanes and receivers
	Incoming   Incoming      `json:"incoming"`
	Schedules  []Schedule    `json:"schedules,omitempty"` // by name
	Inboxes    []Inbox       `json:"inboxes,omitempty"`   // one for each process that runs a RabbitMQ Inbox
	// Warnings name what the status leaves out, because the role may not read it or the database lacks it. They
	// also name a replica of MySQL that accepts writes, and old work that has started over because its worker stopped.
	Warnings []string `json:"warnings,omitempty"`
	// Hints point out settings that may not do what you intend. They don't affect OK.
	Hints []string `json:"hints,omitempty"`

	OpenBatches    int `json:"open_batches,omitempty"`
	BlockedBatches int `json:"blocked_batches,omitempty"` // open ones whose failures have to be retried or dismissed

	withSource
}

type withSource = read.Source

// Problem is something that an operator should look at. Kind is a word such as no_relay, failing or late.
// docs/operate/runbook.md lists all kinds, the most urgent first.
type Problem struct {
	Kind       string    `json:"kind"`
	Receiver   string    `json:"receiver,omitempty"` // empty if it concerns several
	Lane       string    `json:"lane,omitempty"`     // empty if it concerns several
	Since      time.Time `json:"since,omitzero"`
	Text       string    `json:"text"`                  // what is wrong, in up to three lines
	Fix        string    `json:"fix"`                   // the command that helps
	Deliveries int64     `json:"deliveries"`            // how many wait or failed because of it
	RetryNow   bool      `json:"-"`                     // Fix ends the wait of pending deliveries
	Down       bool      `json:"-"`                     // nothing succeeds, so a pause would hold up no working deliveries
	HasFired   bool      `json:"-"`                     // some of the receiver's failures have fired a failure event
	Delivery   int64     `json:"delivery_id,omitempty"` // the one that holds up a single key or route
	Target     string    `json:"target,omitempty"`      // the key that is paused
	Event      string    `json:"event,omitempty"`       // the name that no receiver matches
	Batch      int64     `json:"batch,omitempty"`       // the one that is blocked

	// Unavailable reports that the receiver returns waybill.Unavailable, so its deliveries will continue by themselves.
	Unavailable bool `json:"unavailable,omitempty"`
}

// Process is a relay or a worker.
type Process struct {
	store.Process
	// Differs says how its receivers differ from those of most running processes of its service.
	Differs string `json:"differs,omitempty"`
	Lost    bool   `json:"lost,omitempty"` // its heartbeats ended without a stop
	// QuickRecovery reports that a kill of this process would be noticed within seconds. Otherwise its runs would wait for
	// their leases, as they do behind a proxy.
	QuickRecovery bool `json:"quick_recovery,omitempty"`
}

// Inbox is a RabbitMQ Inbox in one process.
type Inbox struct {
	store.InboxState
	Process string `json:"process"`
	Service string `json:"service"`
}

// Lane is the state of one lane.
type Lane struct {
	Name       string         `json:"lane"`
	AsynqQueue string         `json:"asynq_queue,omitempty"` // of an Asynq Outbox
	Receivers  []string       `json:"receivers"`
	Owed       int64          `json:"owed"`                // deliveries that are not settled
	QueueLease float64        `json:"queue_lease_seconds"` // 0 if no relay runs, and this program does not declare the lane
	Pause      *store.Pause   `json:"pause"`
	Relays     int            `json:"relays"`  // running relays
	Workers    int            `json:"workers"` // running workers
	Queue      *backend.Depth `json:"queue"`   // null if the queue was not asked
	QueueError string         `json:"queue_error,omitempty"`
}

// Database is the state of the database.
type Database struct {
	store.Database
	Growth int64 `json:"bytes_per_day"` // as in the last hour
}

// Status returns what "bridge status" shows: the current problems, and the state of each receiver, lane and process.
// You can pass a nil queue if you don't need its figures. If a queue doesn't respond within 2 seconds, Status still
// succeeds, and sets [Lane.QueueError].
//
// In a backlog of more than 100,000 deliveries, the large counts are estimates. These are always counted exactly:
//
//   - deliveries that are retrying, queued, running or failed, including those that are snoozed or waiting for an
//     unavailable destination
//   - deliveries that are waiting behind other keys, or behind an earlier delivery of their own key
//   - all the deliveries of a receiver that has blocked or paused keys
//   - the tasks of each type in an Asynq queue
//
// An estimate is never 0 if there are any deliveries, and counts become exact when a backlog is close to being late.
// Figures about the past are exact, except for the arrivals in the current minute.
//
// When a backlog is new, its rate is measured from the moment that work on it began. The forecast is only a rough guess
// during the first minute, and doesn't account for slots that will become free when another backlog is cleared.
func Status(ctx context.Context, st store.Store, queue backend.TaskBackend) (*Report, error) {
	state, err := read.StateOf(ctx, st, queue, problem.Readings())
	if err != nil {
		return nil, err
	}
	verdict := problem.Find(state)
	r := &Report{
		OK: len(verdict.Findings) == 0, At: state.At, Estimated: len(state.Estimated) > 0,
		Database: Database{Database: state.Database.Database, Growth: state.Growth()},
		Incoming: Incoming(state.Incoming), Schedules: schedulesOf(state.Schedules, &state.Overview), Warnings: state.Warnings,
		// These are not null in JSON.
		Problems: []Problem{}, Receivers: []*Receiver{}, Processes: []Process{}, Lost: []Process{},
		Pauses: append([]store.Pause{}, state.Pauses...),
	}
	for _, hint := range verdict.Hints(state) {
		r.Hints = append(r.Hints, state.Advise(hint))
	}
	r.OpenBatches, r.BlockedBatches = problem.CountBatches(state)
	var buttons [][]command.Button
	for _, found := range verdict.Findings {
		r.Problems, buttons = append(r.Problems, problemOf(state, found)), append(buttons, found.Buttons())
	}
	r.withSource = read.NewSource(state, st, buttons)
	for _, one := range state.Receivers {
		receiver := receiverOf(state, one, verdict.Outlook(state, one))
		r.Receivers = append(r.Receivers, receiver)
		r.Owed += receiver.Owed
		r.Failed += receiver.Failed
		if !receiver.Oldest.IsZero() {
			r.OldestOwed = max(r.OldestOwed, state.Age(receiver.Oldest).Seconds())
		}
	}
	for _, lane := range state.Lanes {
		r.Lanes = append(r.Lanes, laneOf(state, lane))
	}
	for _, process := range state.Processes {
		r.Processes = append(r.Processes, Process{
			Process: process, Differs: state.Differences[process.ID], QuickRecovery: state.Reports[process.ID].Server != "",
		})
	}
	for _, inbox := range state.Inboxes {
		r.Inboxes = append(r.Inboxes, Inbox(inbox))
	}
	for _, process := range state.Lost {
		r.Lost = append(r.Lost, Process{Process: process, Lost: true})
	}
	return r, nil
}

func problemOf(state *read.State, found problem.Finding) Problem {
	text, fix := found.Describe(state.Advise)
	return Problem{
		Kind: string(found.Kind), Receiver: found.Receiver(), Lane: found.Lane, Since: found.Since,
		Text: text, Fix: fix,
		Deliveries: found.Deliveries, RetryNow: found.RetriesNow(), Delivery: found.Delivery, Target: found.Target,
		Event: found.Event, Down: found.Down, Batch: found.Batch, Unavailable: found.Unavailable, HasFired: found.HasFired,
	}
}

func laneOf(state *read.State, lane *read.Lane) *Lane {
	queue := state.Queues[lane.Name]
	shown := &Lane{
		Name: lane.Name, AsynqQueue: lane.AsynqQueue, Receivers: []string{}, QueueLease: lane.QueueLease.Seconds(),
		Pause: lane.Pause, Relays: lane.Relays, Workers: lane.Workers, Queue: queue.Depth, QueueError: queue.Error,
	}
	for _, receiver := range state.ReceiversOf(lane.Name) {
		shown.Receivers = append(shown.Receivers, receiver.Key)
		shown.Owed += receiver.Owed()
	}
	return shown
}

// RelayRuns reports whether a relay runs, for any lane.
func RelayRuns(ctx context.Context, st store.Store) (bool, error) {
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(now.Processes, func(p store.Process) bool { return p.Kind == "relay" }), nil
}
