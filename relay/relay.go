// Package relay moves due deliveries from the database to the queue.
//
// One relay serves one lane, and one lane has one queue. Several relays may serve the
// same lane. The files follow a row: lane.go, claim.go, enqueue.go, and settle.go for rows that
// cannot run. transaction.go combines these steps for a queue in the store's database.
// window.go decides how many rows may wait in the queue, and wait.go when to look again.
// resend.go enqueues messages again that a queue has lost. maintain.go deletes old events.
// shared.go lets the relays of one process poll together. schedule.go fires the schedules.
// slots.go counts the slots that keys share.
package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/engine/window"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// Config configures a Relay. Store and Backend are required.
type Config struct {
	Store   store.Store
	Backend backend.TaskBackend
	// Lane defaults to "default".
	Lane string
	// BatchSize is how many rows one claim takes. Defaults to 100.
	BatchSize int
	// Poll is the longest time between two looks at the database. Defaults to 1s.
	Poll time.Duration
	// MaxWait is how long a message should wait in the queue at most. The rest of the
	// backlog waits in the database. Defaults to 10s, or a quarter of the queue lease.
	MaxWait time.Duration
	// NoWindow puts all due rows into the queue at once. A lost message then waits for its lease.
	NoWindow bool
	// Unordered is for queues that are not first in, first out. Their rows are claimed again when
	// the queue lease has expired.
	Unordered bool
	// MaxLostRuns is how many runs of a row may end without an outcome before the row
	// fails. Defaults to 4, because a worker runs a row alone after 3 lost runs.
	MaxLostRuns int
	// Passes ends Run after that many looks at the database. Defaults to 0: no end.
	Passes int
	// PruneEvery is the time between two prunes. Defaults to a minute. The first one waits a minute at
	// most. Give all relays of a process the same settings, because one prunes for all.
	PruneEvery time.Duration
	// PruneBatchSize is how many rows one transaction of a prune deletes. The default depends on the store.
	PruneBatchSize int
	// ID replaces host:pid in the relay's id.
	ID string
	// Logger defaults to slog.Default.
	Logger *slog.Logger
	Hooks  Hooks
}

// limitedLease is the longest queue lease in a process. A message waits there for about a
// second, unless it is behind long runs. Then another process should run the delivery.
const limitedLease = 30 * time.Second

// Hooks are called for metrics and traces. Each may be nil. They must not block.
type Hooks struct {
	Polled    func(lane string, claimed int, took time.Duration, err error)
	Enqueued  func(lane string, messages int, err error)
	Released  func(lane string, rows int)
	Failed    func(lane string, row store.Claimed) // it lost too many runs
	Windowed  func(lane string, queue store.QueueState)
	Listening func(lane string, err error) // err is why the relay only polls
}

// Relay serves one lane.
type Relay struct {
	config Config
	store  store.Store
	port   port.Port
	id     string
	queue  string
	lease  time.Duration // of a message in the queue
	keep   time.Duration // see store.Info
	mixed  bool          // the queue also has the program's own tasks
	log    *slog.Logger

	schedules *schedule.Runner
	shared    *shared // nil outside Run
	lane      laneState
	workers   laneSlots
	window    *window.Window // nil outside Run, and for a queue that limits its room itself
	state     queueState
	tally     heartbeat.Tally
	depthAt   time.Time // when to ask the queue for its depth again after an error
	queueDown bool
	joint     jointState
	switched  atomic.Bool    // the messages in the queue have to be enqueued again
	rejected  map[int64]int  // how often in a row the queue rejected a delivery
	recent    map[int64]bool // deliveries that were enqueued since the lane was read
	enqueued  int            // messages so far

	failures  int // polls in a row
	notified  chan struct{}
	listening chan time.Time // signals since when notifications arrive
	expecting time.Time      // the last notification or claimed row; zero when that is long ago
	full      fullQueue
}

// New checks the configuration. It does not connect.
func New(config Config) (*Relay, error) {
	if config.Store == nil || config.Backend == nil {
		return nil, errors.New("relay: Config.Store and Config.Backend are required")
	}
	info := config.Store.Info()
	config.Lane = cmp.Or(config.Lane, waybill.DefaultLane)
	lane, declared := info.Registry.Lanes()[config.Lane]
	config.BatchSize = cmp.Or(config.BatchSize, 100)
	config.Poll = cmp.Or(config.Poll, time.Second)
	config.MaxLostRuns = cmp.Or(config.MaxLostRuns, 4)
	config.Logger = cmp.Or(config.Logger, slog.Default())
	switch {
	case info.Registry.Err() != nil:
		return nil, fmt.Errorf("relay: %w", info.Registry.Err())
	case !declared:
		names := strings.Join(slices.Sorted(maps.Keys(info.Registry.Lanes())), ", ")
		return nil, fmt.Errorf("relay: lane %q is not declared: use one of %s", config.Lane, names)
	case min(config.BatchSize, config.MaxLostRuns, config.Passes, config.PruneBatchSize) < 0 || min(config.Poll, config.MaxWait, config.PruneEvery) < 0:
		return nil, errors.New("relay: a number or time in the configuration is negative")
	case config.MaxWait > lane.QueueLease/4:
		return nil, fmt.Errorf("relay: the longest wait %s is more than a quarter of the queue lease %s of lane %s: lower it, or raise the lease",
			config.MaxWait, lane.QueueLease, config.Lane)
	}
	r := &Relay{
		config: config, store: config.Store, port: port.Of(config.Store), id: store.NewProcessID(config.ID),
		queue: info.Queue(config.Lane), lease: lane.QueueLease, keep: cmp.Or(info.Keep, store.DefaultKeep), mixed: lane.External,
		rejected: map[int64]int{}, recent: map[int64]bool{},
		notified: make(chan struct{}, 1), listening: make(chan time.Time, 1),
	}
	r.joint.queue, _ = config.Backend.(backend.TxEnqueuer)
	if _, limited := config.Backend.(backend.Limiter); limited {
		r.lease = min(r.lease, limitedLease)
	}
	r.log = config.Logger.With("relay", r.id, "lane", config.Lane)
	r.schedules = schedule.NewRunner(r.store, config.Logger.With("relay", r.id))
	return r, nil
}

// ID returns the relay's id, as rows show it in claimed_by.
func (r *Relay) ID() string { return r.id }

// Run moves deliveries until ctx ends and then returns nil. It waits out failures of
// the database and the queue. Rows that are claimed and not yet enqueued when ctx ends
// are released.
func (r *Relay) Run(ctx context.Context) error {
	stop := r.start(ctx)
	defer stop()
	for n := 1; ctx.Err() == nil; n++ {
		began := time.Now()
		claimed, more, err := r.poll(ctx, r.config.BatchSize)
		r.polled(claimed, time.Since(began), err)
		if n == r.config.Passes {
			break
		}
		r.wait(ctx, began, claimed, more, err)
	}
	return nil
}

// Once fires due schedules, moves at most limit due rows (0 is all), and returns how many. Then it
// deletes old events. It is for cron jobs and tests. It must not be called during Run.
func (r *Relay) Once(ctx context.Context, limit int) (int, error) {
	r.lane = laneState{}
	r.schedules.Once(ctx)
	before := r.enqueued
	for claimed := 0; ctx.Err() == nil; {
		batch := r.config.BatchSize
		if limit > 0 {
			batch = min(batch, limit-claimed)
		}
		n, more, err := r.poll(ctx, batch)
		claimed += n
		if err != nil {
			return r.enqueued - before, err
		}
		more = more || n > 0 && !r.lane.again.at.IsZero() // runs that have ended let their keys go on
		if !more || limit > 0 && claimed == limit {
			r.maintainOnce(ctx)
			break
		}
	}
	return r.enqueued - before, nil
}

// poll moves one batch from the database to the queue. more reports whether there may be
// more rows that can be moved at once.
func (r *Relay) poll(ctx context.Context, limit int) (claimed int, more bool, err error) {
	r.full = fullQueue{}
	if err := r.readLane(ctx); err != nil || len(r.lane.receivers) == 0 {
		return 0, false, err
	}
	if err := r.look(ctx); err != nil {
		return 0, false, err
	}
	if err := r.resend(ctx); err != nil {
		return 0, false, err
	}
	room := r.findRoom(limit)
	if room == 0 || r.idle() {
		return 0, false, nil
	}
	if r.inTransaction() {
		if claimed, done, err := r.moveInTx(ctx, room); done {
			return claimed, claimed == room || r.lane.again.now, err
		}
	}
	if ctx.Err() != nil {
		return 0, false, nil
	}
	// A claim that was sent is finished, because its rows have to be released if ctx ends.
	rows, err := r.claim(context.WithoutCancel(ctx), r.store, room)
	queued, enqueueErr := r.enqueue(ctx, messagesOf(r.failCrashing(ctx, rows)))
	r.count(queued)
	return len(rows), len(rows) == room || r.lane.again.now, errors.Join(err, enqueueErr)
}

// start begins to listen for notifications and to write heartbeats.
func (r *Relay) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	r.lane = laneState{}
	queue, switches := r.config.Backend.(backend.Switcher)
	if _, limited := r.config.Backend.(backend.Limiter); !limited && !r.config.NoWindow {
		r.window = window.New(time.Now(), window.Rules{
			Lease: r.lease, MaxWait: r.config.MaxWait, Unordered: r.config.Unordered || switches, Sleeps: r.mixed,
		})
	}
	stopSharing := r.share()
	stopHeartbeat := heartbeat.Start(r.store, r.log, r.process, &r.tally)
	var background sync.WaitGroup
	background.Go(func() { r.listen(ctx) })
	background.Go(func() { r.maintain(ctx) })
	r.startSchedules(ctx, &background)
	if r.watchSlots() {
		asked := make(chan chan struct{}, 1)
		r.workers.asked = asked
		background.Go(func() { r.readSlots(ctx, asked) })
	}
	if switches {
		background.Go(func() { queue.Watch(ctx, r.queue, r.noteSwitch) })
		background.Go(func() { r.followWorkers(ctx) })
	}
	r.log.Info("relay started", "queue", r.queue)
	return func() {
		cancel()
		background.Wait()
		stopHeartbeat()
		stopSharing()
		r.window, r.workers.asked = nil, nil
		r.log.Info("relay stopped")
	}
}

// polled reports a poll.
func (r *Relay) polled(claimed int, took time.Duration, err error) {
	if r.config.Hooks.Polled != nil {
		r.config.Hooks.Polled(r.config.Lane, claimed, took, err)
	}
	if err != nil {
		r.log.Error("poll failed", "error", err)
	} else if r.lane.failed { // a read-only database answers reads, so a poll has to succeed
		r.log.Info("the database works again")
		r.lane.failed = false
	}
}
