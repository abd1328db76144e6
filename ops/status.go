package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

const (
	// queueTimeout limits the time of the requests to all queues.
	queueTimeout = 2 * time.Second
	// tallySpan is how much of the tally the status reads.
	tallySpan = time.Hour
)

// Report is the state of an outbox.
type Report struct {
	OK         bool          `json:"ok"` // there is no problem
	At         time.Time     `json:"at"` // by the database's clock
	Owed       int64         `json:"owed"`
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
	// Warnings name what the status leaves out, because the role may not read it.
	Warnings []string `json:"warnings,omitempty"`

	registry      *waybill.Registry
	driver        port.Port
	directory     directory
	renames       renames
	subscriptions []port.Subscription
	foreign       []string // lanes in which running workers found foreign messages

	samples         []store.Tally // one for each minute in which a relay counted the deliveries
	hasTalliesAhead bool          // some are in the future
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

func (l *Lane) lease() time.Duration { return time.Duration(l.QueueLease * float64(time.Second)) }

// Database is the state of the database.
type Database struct {
	store.Database
	Growth int64 `json:"bytes_per_day"` // as in the last hour
}

// Status returns the state of an outbox and its problems. The queue may be nil. If the
// queue of a lane does not answer within 2 seconds, the lane has a QueueError.
func Status(ctx context.Context, st store.Store, queue backend.TaskBackend) (*Report, error) {
	r, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	counts, err := st.Counts(ctx)
	if err != nil {
		return nil, err
	}
	tallies, err := st.Tallies(ctx, r.At.Add(-tallySpan))
	if err != nil {
		return nil, err
	}
	if r.Database.Database, err = st.Database(ctx); err != nil {
		return nil, err
	}
	if err := r.readIncoming(ctx); err != nil {
		return nil, err
	}
	if err := r.readSubscriptions(ctx); err != nil {
		return nil, err
	}
	if err := r.driver.CountNotes(ctx, r.subscriptions); err != nil {
		return nil, err
	}
	past := slices.DeleteFunc(slices.Clone(tallies), func(t store.Tally) bool { return r.isAhead(t.Minute) })
	r.hasTalliesAhead = len(past) < len(tallies)
	r.Database.Growth = growth(past)
	r.addDifferences()
	r.addReceivers(counts)
	r.hideFormerKeys()
	r.addTallies(past)
	r.addLanes()
	r.addPauses()
	states, err := r.readFlows(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.addWaits(ctx, st, states); err != nil {
		return nil, err
	}
	r.addTaskTypes(ctx)
	if err := r.forecastBacklogs(ctx, st); err != nil {
		return nil, err
	}
	r.forecastLimits()
	if r.Schedules, err = r.schedules(ctx); err != nil {
		return nil, err
	}
	askQueues(ctx, st.Info(), queue, r.Lanes)
	if err := r.findProblems(ctx, st); err != nil {
		return nil, err
	}
	r.conclude()
	return r, nil
}

// readReport returns a report with what decides when deliveries run: the time, the pauses and
// the processes. It makes one call after the other, because st can be inside a transaction.
func readReport(ctx context.Context, st store.Store) (*Report, error) {
	r := &Report{
		Problems: []Problem{}, Receivers: []*Receiver{}, Pauses: []store.Pause{}, // not null in JSON
		registry: st.Info().Registry, driver: port.Of(st),
	}
	var err error
	if r.At, err = st.Now(ctx); err != nil {
		return nil, err
	}
	pauses, err := st.Pauses(ctx)
	if err != nil {
		return nil, err
	}
	r.Pauses = append(r.Pauses, pauses...)
	processes, err := st.Processes(ctx)
	if err != nil {
		return nil, err
	}
	r.addProcesses(processes)
	r.directory = directory{registry: r.registry}
	for _, process := range slices.Concat(r.Processes, r.Lost) { // a killed relay has reported the lanes too
		r.directory.processes = append(r.directory.processes, process.Process)
	}
	r.renames = renamesOf(r.registry, processes)
	r.followPauses()
	r.addQueuePauses()
	return r, nil
}

// unlessDenied turns PostgreSQL's refusal to read a table into a warning. A role for monitoring can lack the
// rights on the tables of a later migration, and still needs the rest of the status.
func (r *Report) unlessDenied(err error) error {
	if isDenied(err) {
		r.Warnings = append(r.Warnings, "the status is not complete: "+Brief(err.Error()))
		return nil
	}
	return err
}

func isDenied(err error) bool {
	const noPermission = "42501"
	var refusal interface{ SQLState() string }
	return errors.As(err, &refusal) && refusal.SQLState() == noPermission
}

func (r *Report) readIncoming(ctx context.Context) error {
	state, err := r.driver.IncomingState(ctx)
	r.Incoming = Incoming{
		Waiting: state.Waiting, WaitingSince: state.WaitingSince,
		Failed: state.Failed, FailedSince: state.FailedSince, Error: state.Error,
	}
	return r.unlessDenied(err)
}

// addLanes adds the lanes of the registry and of the running processes.
func (r *Report) addLanes() {
	byName := map[string]*Lane{}
	lane := func(name string) *Lane {
		if byName[name] == nil {
			byName[name] = &Lane{Name: name, AsynqQueue: r.asynqQueueOf(name), Receivers: []string{}}
		}
		return byName[name]
	}
	for name, options := range r.registry.Lanes() {
		lane(name).QueueLease = options.QueueLease.Seconds()
	}
	for _, process := range r.Processes {
		for _, name := range process.Lanes {
			lane := lane(name)
			if process.Kind == "worker" {
				lane.Workers++
				continue
			}
			lane.Relays++
			if process.Queue != nil {
				lane.QueueLease = cmp.Or(process.Queue.Lease, lane.QueueLease)
			}
		}
	}
	for _, receiver := range r.Receivers {
		if lane := byName[receiver.Lane]; lane != nil {
			lane.Receivers = append(lane.Receivers, receiver.Key)
			lane.Owed += receiver.Owed()
		}
	}
	r.Lanes = slices.SortedFunc(maps.Values(byName), func(a, b *Lane) int { return cmp.Compare(a.Name, b.Name) })
}

// lane returns a lane by name, or nil.
func (r *Report) lane(name string) *Lane {
	for _, lane := range r.Lanes {
		if lane.Name == name {
			return lane
		}
	}
	return nil
}

func (r *Report) addPauses() {
	for _, pause := range r.Pauses {
		if lane := r.lane(pause.Lane); lane != nil && pause.Receiver == "" {
			lane.Pause = &pause
		}
		for _, receiver := range r.Receivers {
			if receiver.Key == pause.Receiver {
				receiver.Pause = &pause
			}
		}
	}
}

func (r *Report) addTallies(tallies []store.Tally) {
	byReceiver := map[string][]store.Tally{}
	for _, tally := range tallies {
		byReceiver[tally.Receiver] = append(byReceiver[tally.Receiver], tally)
	}
	r.samples = byReceiver[""]
	for _, receiver := range r.Receivers {
		receiver.tallies = byReceiver[receiver.Key]
		receiver.forecast(r.At, r.samples)
	}
}

// conclude adds the totals, and what the problems mean for the forecasts.
func (r *Report) conclude() {
	r.OK = len(r.Problems) == 0
	var oldest time.Time
	for _, receiver := range r.Receivers {
		r.Owed += receiver.Owed()
		r.Failed += receiver.Failed
		receiver.Oldest = clock.EarliestSet(receiver.Oldest, receiver.unplannedSince)
		receiver.LastError = cmp.Or(receiver.LastError, receiver.planError)
		oldest = clock.EarliestSet(oldest, receiver.Oldest)
		if r.paused(receiver) {
			receiver.Ready = 0
		}
		receiver.State = r.stateOf(receiver)
		if r.unserved(receiver, relayRole) != "" || receiver.problem.Effect() == problem.StopsClaims {
			receiver.endWait()
		}
		receiver.forecastRetries(r.At)
		if receiver.State != "" || r.unserved(receiver, workerRole) != "" || r.lostFromQueue(receiver, restartTime) {
			receiver.DoneIn = 0
		}
	}
	if !oldest.IsZero() {
		r.OldestOwed = max(0, r.At.Sub(oldest).Seconds())
	}
}

// askQueues sets the queue depths of all lanes in parallel.
func askQueues(ctx context.Context, info store.Info, queue backend.TaskBackend, lanes []*Lane) {
	depther, ok := queue.(backend.Depther)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, lane := range lanes {
		if options := info.Registry.Lanes()[lane.Name]; options.InRelay || options.External || lane.AsynqQueue != "" {
			continue
		}
		asking.Go(func() {
			depth, err := depther.Depth(ctx, info.Queue(lane.Name))
			if err != nil {
				lane.QueueError = err.Error()
				return
			}
			lane.Queue = &depth
		})
	}
	asking.Wait()
}

// stateOf returns the state for the forecast of a receiver.
func (r *Report) stateOf(receiver *Receiver) string {
	switch {
	case receiver.problem.Effect() != problem.KeepsState:
		return string(receiver.problem)
	case r.pausedBy(receiver, ""):
		return "paused"
	case receiver.problem == problem.Failing && receiver.isDown(r.At):
		return "down"
	case receiver.Pause != nil:
		return receiver.Pause.Cause
	case receiver.isBlocked():
		return "blocked"
	}
	return receiver.State
}
