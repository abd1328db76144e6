package waybill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// On registers a receiver of the event that T is declared as. The key names the
// receiver in the database. To change it, see Registry.Rename.
//
// If T is an interface with methods, the receiver gets all declared events that implement it.
func On[T any](reg *Registry, key string, run func(ctx context.Context, event T) error, opts ...Options) {
	reg.addTyped(reflect.TypeFor[T](), Receiver{
		Key: key, Options: option(opts),
		Run: func(ctx context.Context, d *Delivery) error {
			event, err := Decode[T](reg, d.Event)
			if err != nil {
				return err
			}
			return run(ctx, event)
		},
	})
}

// OnEach registers a receiver with one delivery for each target, such as each device of a user. So a target that
// fails is retried alone. Fire calls targets inside its transaction, and fails if targets returns an error. An event
// can have no targets.
func OnEach[T any](
	reg *Registry, key string,
	targets func(ctx context.Context, event T) ([]Target, error),
	run func(ctx context.Context, event T, target string) error,
	opts ...Options,
) {
	reg.addTyped(reflect.TypeFor[T](), Receiver{
		Key: key, Options: option(opts),
		Run: func(ctx context.Context, d *Delivery) error {
			event, err := Decode[T](reg, d.Event)
			if err != nil {
				return err
			}
			return run(ctx, event, d.Target)
		},
		Targets: func(ctx context.Context, e *Event) ([]Target, error) {
			event, err := decode[T](reg, e)
			if err != nil {
				return nil, err
			}
			return targets(ctx, event)
		},
	})
}

// OnTx registers a receiver that runs in the transaction that records its success.
// What it writes with tx happens exactly once. Tx is pgx.Tx or *sql.Tx with package
// postgres, and *sql.Tx with packages mysql and sqlite.
//
// Never commit or roll back tx. A pgx.Tx refuses Commit. With a *sql.Tx, the writes would stay, the attempt would
// fail, and each retry would write again.
func OnTx[Tx, T any](reg *Registry, key string, run func(ctx context.Context, tx Tx, event T) error, opts ...Options) {
	reg.addTyped(reflect.TypeFor[T](), Receiver{
		Key: key, Options: option(opts), TxType: reflect.TypeFor[Tx]().String(),
		RunTx: func(ctx context.Context, tx any, d *Delivery) error {
			event, err := Decode[T](reg, d.Event)
			if err != nil {
				return err
			}
			return run(ctx, tx.(Tx), event)
		},
	})
}

// Target is one destination of an event, for a receiver of [OnEach]. It gets its own delivery. Only Name is
// required.
type Target struct {
	Name        string    // a URL or a tenant, for example
	DueAt       time.Time // defaults to now
	MaxAttempts int       // defaults to Options.MaxAttempts
	// UniqueKeys are at most two keys of the delivery. While it is owed, Fire returns ErrDuplicate
	// for another delivery that has one of them in the same place. If a transaction calls Fire
	// several times, sort the calls by key, because PostgreSQL ends one of two transactions that
	// wait for each other.
	UniqueKeys []string
}

// Options are optional properties of a receiver.
type Options struct {
	// Lane groups receivers that share a queue. Defaults to "default".
	Lane string
	// Delay is the time between the event and the first run. Defaults to none.
	Delay time.Duration
	// Lease is how long a run reserves its delivery. If its worker goes silent, another worker
	// may start the delivery again after that time. Defaults to 5 minutes.
	Lease time.Duration
	// Timeout ends the context of a run. With a Timeout longer than the Lease the
	// worker extends the lease while the run continues. Defaults to the Lease.
	//
	// A receiver that ignores the end of its context keeps its delivery for as long again as the Timeout, and for at
	// least a minute. What it returns in that time counts as usual. After that, the run is a failed attempt.
	Timeout time.Duration
	// MaxAttempts is how many runs may fail. Defaults to 20.
	MaxAttempts int
	// Backoff is the wait between attempts. Defaults to 2s, doubling up to 6h: about 43 hours in all.
	Backoff Backoff
	// GiveUpAfter is how long runs may Defer in a row before deferrals count as attempts.
	// Defaults to 24 hours.
	GiveUpAfter time.Duration
	// ExpiresAfter is how long a delivery is worth running, counted from the time it first became due. After that no
	// run starts, and the delivery is cancelled. A run that has started may finish. If an operator retries a finished
	// delivery, the time starts again. Defaults to no limit.
	ExpiresAfter time.Duration
	// Flow sets order and limits. Defaults to none.
	Flow *Flow
	// Subscribe also delivers the events of programs that do not declare the receiver, from the first start
	// of its relay on. That relay computes their targets and keys. The subscription stays in the database
	// until an operator ends it, even if this option or the receiver is removed.
	//
	// Rows from SQL always reach a subscriber in that way. For such an event, Delay still counts from the time of
	// the event, and a target with a unique key that is in use gets no delivery.
	//
	// The rarer cases, which docs/subscription-details.md omits:
	//
	//   - A REPEATABLE READ or SERIALIZABLE transaction that began before the first start does not see the
	//     subscription. Its events need a replay.
	//   - In PostgreSQL, a targets function that hangs stops this relay's planning for the subscriber. In SQLite,
	//     one that writes holds the write lock until it returns.
	//   - With Flow.Latest, an event that was set aside never runs after a newer one.
	//
	// While an ordered subscriber cannot plan an event, later events wait:
	//
	//   - If the database refuses the deliveries, they wait until the event is a minute old.
	//   - If the event has a newer version and this release can compute its key, only that key waits. It waits
	//     until the newer release runs.
	//   - If only another release declares the event, they wait until a minute after that release has stopped,
	//     and at most 55 minutes.
	//   - If an open transaction holds the event's unique key, they wait until the event is 55 minutes old.
	//   - If an open transaction is cancelling the event or has locked a table, they wait until it ends.
	Subscribe bool
	// OnFailure names the failure event, which is fired in the transaction that records a delivery as failed for good.
	// Its payload is a Failure, and its version is 1. Defaults to none.
	//
	// The rarer cases, which docs/failure-events.md omits:
	//
	//   - A targets function of its receivers gets the failed delivery from DeliveryFrom. If the receiver was set
	//     aside, that delivery only has what the Failure has. In PostgreSQL and MySQL, a function that hangs and
	//     ignores its context holds up the failures with this event.
	//   - A circle that passes through the subscriber of another program is not refused.
	//   - Decode does not refuse an original event with a newer version than this program declares. Compare
	//     Failure.EventVersion if only a newer release can read it.
	OnFailure string
}

const (
	defaultLease       = 5 * time.Minute
	defaultMaxAttempts = 20
	maxMaxAttempts     = 1_000_000
	defaultGiveUpAfter = 24 * time.Hour
)

// Receiver is the general form of a receiver, for Registry.Add. Exactly one of Run
// and RunTx is set.
type Receiver struct {
	Key   string
	Event string // the event's name, a pattern such as "order.*", or "*" for every event
	Options
	// Events are further names or patterns. Event defaults to the first one.
	Events []string

	Run func(ctx context.Context, d *Delivery) error
	// RunTx runs in the transaction that records its success. TxType is the Go type of
	// tx, as in "pgx.Tx".
	RunTx  func(ctx context.Context, tx any, d *Delivery) error
	TxType string
	// Targets is as in OnEach. Nil is one delivery without a target.
	Targets func(ctx context.Context, event *Event) ([]Target, error)

	takes     reflect.Type   // nil unless the receiver decodes its events
	versions  map[string]int // the newest one that it can decode, by event
	keyed     bool           // Targets calls Flow.Key
	decoder   *Registry      // has the event types for Flow.Key
	renamedTo string         // the current key, if Key is a former one
}

// Accepts returns an error if the receiver cannot run the event in this program,
// because a newer release has fired it.
func (r *Receiver) Accepts(event *Event) error {
	if !r.receives(event.Name) {
		return fmt.Errorf("receiver %s is not declared for event %s", r.Key, event.Name)
	}
	if version := r.versions[event.Name]; version > 0 && event.Version > version {
		return fmt.Errorf("event %s has version %d, and this program declares version %d: deploy the release that fired it",
			event.Name, event.Version, version)
	}
	return nil
}

func (r *Receiver) receives(event string) bool {
	includes := func(name string) bool { return name == event || (r.takes == nil && stored.Matches(name, event)) }
	return includes(r.Event) || slices.ContainsFunc(r.Events, includes)
}

func (o Options) withDefaults() Options {
	o.Lane = cmp.Or(o.Lane, DefaultLane)
	o.Lease = cmp.Or(o.Lease, defaultLease)
	o.Timeout = cmp.Or(o.Timeout, o.Lease)
	o.MaxAttempts = cmp.Or(o.MaxAttempts, defaultMaxAttempts)
	o.GiveUpAfter = cmp.Or(o.GiveUpAfter, defaultGiveUpAfter)
	o.Backoff = o.Backoff.withDefaults()
	o.Flow = o.Flow.withDefaults()
	return o
}

func (r *Receiver) check() error {
	if err := checkName("receiver key", r.Key); err != nil {
		return err
	}
	for _, name := range append([]string{r.Event}, r.Events...) {
		if err := checkName("event name", name); err != nil {
			return err
		}
	}
	if err := checkLane(r.Lane); err != nil {
		return err
	}
	switch {
	case (r.Run == nil) == (r.RunTx == nil):
		return errors.New("set exactly one of Run and RunTx")
	case r.RunTx != nil && r.TxType == "":
		return errors.New("set TxType together with RunTx")
	case r.Delay < 0:
		return fmt.Errorf("delay %s is negative", r.Delay)
	case r.Lease < time.Microsecond: // the precision of the database's clock
		return fmt.Errorf("lease %s is too short: the minimum is 1µs", r.Lease)
	case r.Timeout < 0:
		return fmt.Errorf("timeout %s is negative", r.Timeout)
	case r.MaxAttempts < 0 || r.MaxAttempts > maxMaxAttempts:
		return fmt.Errorf("max attempts %d is not between 1 and %d", r.MaxAttempts, maxMaxAttempts)
	case r.GiveUpAfter < 0:
		return fmt.Errorf("give-up time %s is negative", r.GiveUpAfter)
	case r.ExpiresAfter < 0:
		return fmt.Errorf("expiry time %s is negative", r.ExpiresAfter)
	}
	return cmp.Or(r.Backoff.check(), r.checkFlow(), r.checkSubscription(), r.checkOnFailure())
}

func (r *Receiver) checkSubscription() error {
	if !r.Subscribe {
		return nil
	}
	for _, name := range append([]string{r.Event}, r.Events...) {
		switch isPattern := strings.Contains(name, "*"); {
		case isPattern && r.takes != nil:
			return fmt.Errorf("a subscription would read the name of event %q as a pattern: remove its *", name)
		case !isPattern && !stored.Subscribable(name):
			return fmt.Errorf("event %q has a name that is reserved for outboxes: remove Subscribe", name)
		}
	}
	return nil
}
