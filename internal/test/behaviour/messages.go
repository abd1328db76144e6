package behaviour

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Config is the program's only argument, as JSON.
type Config struct {
	Store     string // "postgres", "mysql" or "sqlite"
	Address   string // its URL, DSN or path
	Namespace string
	Redis     string        // if this URL is set, jobs are tasks of the Asynq Outbox
	Drain     time.Duration // how long runs may continue after a stop
	MaxConns  int           // of the MySQL store
	Receivers map[string]Options

	Hooks      bool // report the calls of the worker's hooks
	Quarantine bool // only together with Hooks
	NewServer  bool // use Outbox.NewServer
}

// Options configure a receiver in a lane of its own, or a queue of the Outbox. Zero values keep Waybill's defaults.
type Options struct {
	MaxAttempts    int
	Timeout, Lease time.Duration
	OnTx           bool
	Keyed, Ordered bool // order implies keys
	Limit          waybill.Limit
	GiveUpAfter    time.Duration
	Backoff        waybill.Backoff
	IdleOrder      bool // the lane also has an ordered receiver that never gets an event, so it fetches ahead

	ExpiresAfter time.Duration
	MaxEvents    int   // if this is set, the receiver uses OnMany
	Except       bool  // a call says which of its events have failed, instead of returning the first error
	Quota        Quota // of the destination that OnMany calls
}

// A Quota is a destination's rate limit. After accepting this many calls, it refuses all others for a while. That time
// only begins with the first refusal, so a slow machine reaches the limit just as a fast one does.
type Quota struct {
	Calls      int // 0 means no limit
	RefusesFor time.Duration
}

// A Job is an event with one delivery.
type Job struct {
	Name     string // jobs that can take each other's place share a name, and are counted together
	Receiver string
	Key      string // for a receiver with keys
	Does     Act
	For      time.Duration // the wait that Retry, Defer and Snooze ask for, or the length of Sleep
	Always   bool          // otherwise Does only applies to the job's first run in each process, and later runs succeed
}

// An Act is what a run does.
type Act string

const (
	Succeed Act = ""
	Fail    Act = "fail"   // returns an error
	Reject  Act = "reject" // returns a permanent error
	Wait    Act = "wait"   // blocks until the gate opens or its context ends
	Ignore  Act = "ignore" // blocks until the gate opens, and ignores its context
	Sleep   Act = "sleep"  // takes the time in For, or until the gate opens
	Query   Act = "query"  // blocks until it gets a connection from the program's pool or its context ends
	Cancel  Act = "cancel" // returns waybill.Cancel
	Retry   Act = "retry"  // returns waybill.RetryAfter
	Defer   Act = "defer"  // returns waybill.Defer
	Snooze  Act = "snooze" // returns waybill.Snooze
	Down    Act = "down"   // returns waybill.Unavailable
	Panic   Act = "panic"
	Crash   Act = "crash" // ends the process, unless the gate is open
	Stall   Act = "stall" // blocks in the hook Taken, and so before the run, until the gate opens
)

// A Command is a line of JSON on the program's standard input. The program answers with a report of the kind Done.
type Command struct {
	Do   Verb
	Jobs []Job // for Fire
}

// A Verb is what a command asks for.
type Verb string

const (
	Deliver      Verb = "deliver"       // start the relays and the worker
	Stop         Verb = "stop"          // begin to stop them, but keep the process alive
	Fire         Verb = "fire"          // fire the jobs in one transaction
	Open         Verb = "open"          // open the gate for the rest of this process, and free the pool
	FillPool     Verb = "fill pool"     // hold all connections of the program's pool
	CrowdPool    Verb = "crowd pool"    // keep a long queue of short requests waiting for that pool
	EndLeases    Verb = "end leases"    // spare the test the wait for the leases of earlier processes
	StartBatches Verb = "start batches" // try a member that has been pruned, and one that never existed
	List         Verb = "list"          // read the outcomes from the store
	Inspect      Verb = "inspect"       // read the history and the pauses
)

// A Report is a line of JSON on the program's standard output.
type Report struct {
	Kind     Kind
	Event    int64             // the job that a run belongs to
	Fired    []int64           // the answer to Fire
	Accepted map[string]bool   // the answer to StartBatches
	Outcomes map[int64]Outcome // the answer to List, by event
	History  []store.Attempt   // the answer to Inspect, newest first
	Pauses   []store.Pause     // the same
	Run      Run               // with Started and Admitted
	Hook     string            // with Hooked: the hook's name and arguments
}

// A Run is what a receiver is told about a delivery.
type Run struct {
	Attempt, LostRuns int
	WasDeferred       bool
	Call              []int64 // the events of an OnMany call
}

// A Kind is what a report is about.
type Kind string

const (
	Done         Kind = "done"
	Started      Kind = "started"
	Blocked      Kind = "blocked" // a run waits for the gate or the pool
	Unblocked    Kind = "unblocked"
	ContextEnded Kind = "context ended" // of a blocked run
	Hooked       Kind = "hooked"        // the worker has called a hook
	Admitted     Kind = "admitted"      // a call is within the quota
	Refused      Kind = "refused"       // a call exceeds it
	Stopped      Kind = "stopped"       // Waybill's Run has returned
)

// An Outcome is what the store says about a job.
type Outcome struct {
	Status        waybill.Status
	Attempts      int
	FailureEvents int
	Writes        int // how many transactions of its OnTx runs were committed
}
