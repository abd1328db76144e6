package sizing

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/window"
)

// Simulation describes a lane and its failures. Scenario returns one with all values set.
type Simulation struct {
	Rows     int             // due at the start
	Arrivals float64         // rows per second that become due later, until the faults and the backlog have ended
	Steady   bool            // no rows are due at the start, all become due later
	DueAt    []time.Duration // due time of each row; replaces the three fields above
	RunTimes []time.Duration // optional run time of each row in DueAt, which must then be sorted

	Workers   int
	Run       time.Duration // average time of a run
	CV        float64       // 0: all runs take the same time; 1: exponential; else lognormal
	StaleCost time.Duration // see Load
	Lease     time.Duration // the queue lease
	RunLease  time.Duration // the receiver's own lease
	RateLimit float64       // see Load

	Relays   int
	Poll     time.Duration
	Batch    int
	Send     time.Duration // to enqueue one message
	NoWindow bool
	MaxWait  time.Duration // of the window; 0 is its default

	Faults    []Fault
	Seed      uint64 // the same seed gives the same result
	MaxEvents int    // limits the duration of the simulation

	Watch func(Sample) // gets the state after each event; may be nil
}

// Sample is the state of a simulation at a time.
type Sample struct {
	At            float64 `json:"at_seconds"`
	Settled       int     `json:"settled_rows"`
	Queued        int     `json:"queued"`
	StaleMessages int     `json:"stale_messages"` // so far
}

// Fault is a temporary failure.
type Fault struct {
	Kind     FaultKind
	At, For  time.Duration
	Share    float64 // share of the workers, messages or relays that fail
	Slowdown float64 // for SlowRuns: how many times longer a run takes
}

type FaultKind string

const (
	WorkersDown FaultKind = "workers-down" // workers are killed
	SlowRuns    FaultKind = "slow"         // runs take longer
	QueueLoss   FaultKind = "queue-loss"   // the queue loses its messages and is down until the fault ends
	RelaysDown  FaultKind = "relays-down"  // relays are killed
)

// Scenarios are the names that Scenario accepts.
var Scenarios = []string{
	"burst", "steady", string(WorkersDown), string(SlowRuns), string(QueueLoss), string(RelaysDown), "incident",
}

// Scenario returns a burst of 28,000 rows for 20 workers. If the name is a FaultKind, the
// failure begins after five minutes. "steady" has no burst. "incident" is a reported
// incident, without a window.
func Scenario(name string) (Simulation, error) {
	if !slices.Contains(Scenarios, name) {
		return Simulation{}, fmt.Errorf("scenario %q: %w", name, ErrInvalid)
	}
	s := Simulation{
		Rows: 28_000, Workers: 20, Run: time.Second, CV: 1, StaleCost: 5 * time.Millisecond,
		Lease: 5 * time.Minute, RunLease: 5 * time.Minute, Relays: 2, Poll: time.Second,
		Batch: 100, Send: time.Millisecond, MaxEvents: 5_000_000,
	}
	fault := Fault{Kind: FaultKind(name), At: 5 * time.Minute, Share: 1}
	switch fault.Kind {
	case "steady":
		s.Steady = true
		s.Arrivals = 16
	case "incident":
		s.NoWindow = true
		s.Lease = 15 * time.Minute
		s.CV = 0
		s.Relays = 1
		s.Send = 0
	case WorkersDown:
		fault.For = 10 * time.Minute
	case SlowRuns:
		fault.For = 5 * time.Minute
		fault.Slowdown = 20
	case RelaysDown:
		fault.For = time.Minute
	}
	if name != "burst" && name != "steady" && name != "incident" {
		s.Faults = []Fault{fault}
	}
	return s, nil
}

// Result is the outcome of a simulation. Times are in seconds.
type Result struct {
	StaleMessages int     `json:"stale_messages"` // see Load.StaleCost
	Finish        float64 `json:"finish_seconds"` // end of the simulation
	DeepestQueue  int     `json:"deepest_queue"`
	EmptyQueue    int     `json:"empty_queue"`          // how often a free worker found no message although rows were due
	LongestWait   float64 `json:"longest_wait_seconds"` // in the queue
	WritesPerRow  float64 `json:"writes_per_row"`
	End           End     `json:"end"`

	LargestBacklog int `json:"largest_backlog"` // due rows that waited at the same time
	// UsualWait is the median time from when a row is due until it starts. One row in 100 waits longer than LongWait.
	// If rows arrive after the start, only these count.
	UsualWait float64 `json:"usual_wait_seconds"`
	LongWait  float64 `json:"long_wait_seconds"`

	Rows    int `json:"rows"`
	Settled int `json:"settled_rows"`
	// Hit is the number of rows that a fault affected. Recovery is the time from the start
	// of the fault until the last of them was settled.
	Hit      int     `json:"hit_rows"`
	Recovery float64 `json:"recovery_seconds"`

	// Predicted is the result of Predict, for a burst without a window or faults.
	Predicted *Prediction `json:"predicted,omitempty"`
}

// End is the reason for the end of a simulation.
type End string

const (
	EndSettled   End = "settled"   // every row was settled
	EndCollapsed End = "collapsed" // all messages were stale, so the backlog would never end
	EndLimit     End = "limit"     // after Simulation.MaxEvents, or 100 years
)

const (
	mostRows      = 2_000_000
	mostSimulated = 100_000
	mostRelays    = 1000
)

// Simulate runs a simulation. Its relays size their window with the same code as real relays.
func Simulate(s Simulation) (Result, error) {
	if err := s.check(); err != nil {
		return Result{}, err
	}
	e := newEngine(s)
	e.run()
	if s.NoWindow && !s.Steady && s.Arrivals == 0 && s.DueAt == nil && len(s.Faults) == 0 && s.RateLimit == 0 {
		prediction, err := Predict(s.burst())
		if err != nil {
			return Result{}, err
		}
		e.result.Predicted = &prediction
	}
	return e.result, nil
}

func (s *Simulation) check() error {
	values := []value{
		{"rows", float64(s.Rows), 0}, {"arrivals", s.Arrivals, 0},
		{"workers", float64(s.Workers), 1}, {"run", s.Run.Seconds(), 1e-9}, {"cv", s.CV, 0},
		{"lease", s.Lease.Seconds(), 1e-6}, {"run lease", s.RunLease.Seconds(), 1e-6},
		{"relays", float64(s.Relays), 1}, {"poll", s.Poll.Seconds(), 1e-3}, {"batch", float64(s.Batch), 1},
		{"send", s.Send.Seconds(), 0}, {"max wait", s.MaxWait.Seconds(), 0}, {"rate limit", s.RateLimit, 0},
	}
	for _, fault := range s.Faults {
		values = append(values, value{"fault time", min(fault.At, fault.For).Seconds(), 0},
			value{"fault share", fault.Share, 0})
		if fault.Kind == SlowRuns {
			values = append(values, value{"slowdown", fault.Slowdown, 1})
		}
	}
	if err := check(values...); err != nil {
		return err
	}
	rows := float64(max(s.Rows, len(s.DueAt)))
	if !s.Steady && s.DueAt == nil {
		rows += s.Arrivals * s.backlogEnds()
	}
	switch {
	case s.RunTimes != nil && (len(s.RunTimes) != len(s.DueAt) || !slices.IsSorted(s.DueAt)):
		return fmt.Errorf("%d run times: %w: they need as many due times, in order", len(s.RunTimes), ErrInvalid)
	case s.Arrivals >= s.drain(1):
		return ErrArrivals
	case rows > mostRows:
		return fmt.Errorf("%.0f rows, with those that arrive: %w: the limit is %d", rows, ErrInvalid, mostRows)
	case s.Workers > mostSimulated:
		return fmt.Errorf("%d workers: %w: the limit is %d", s.Workers, ErrInvalid, mostSimulated)
	case s.Relays > mostRelays:
		return fmt.Errorf("%d relays: %w: the limit is %d", s.Relays, ErrInvalid, mostRelays)
	case s.Steady && s.Arrivals == 0:
		return fmt.Errorf("no arrivals: %w", ErrInvalid)
	}
	return nil
}

// drain returns the rows per second that a share of the workers settles.
func (s *Simulation) drain(share float64) float64 {
	return limited(share*float64(s.Workers)/s.Run.Seconds(), s.RateLimit)
}

// burst converts the simulation for Predict.
func (s *Simulation) burst() Burst {
	return Burst{
		Rows: s.Rows, Drain: s.drain(1), Lease: s.Lease,
		StaleShare: s.staleCost().Seconds() / s.Run.Seconds(),
	}
}

func (s *Simulation) staleCost() time.Duration {
	if s.StaleCost == FullSlot {
		return s.Run
	}
	return s.StaleCost
}

// newWindow returns the window of a new relay.
func (s *Simulation) newWindow(now time.Duration) *window.Window {
	if s.NoWindow {
		return nil
	}
	return window.New(moment(now), window.Rules{Lease: s.Lease, MaxWait: s.MaxWait})
}
