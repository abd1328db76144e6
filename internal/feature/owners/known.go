package owners

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Plug makes each poll of a relay check the revision, so that a process with a relay needs no reads of its own.
var Plug = plug.Feature{
	Poll: func(p *plug.Poll) {
		if k := Of(p.DB); k.IsRead() {
			text := `SELECT COALESCE((` + feature.SQL(p.DB).revision + `), 0)`
			p.Probes = append(p.Probes, sqldb.Probe{Text: text, Set: k.notice})
		}
	},
	PollGrants: []string{"subscription", "declaration"},
}

// Known is the copy of the Records that a store's relays and workers follow.
type Known struct {
	records  atomic.Pointer[Records]
	isWanted atomic.Bool // the store has tried to read them
	logged   sync.Map    // has each Collision that was logged

	mu          sync.Mutex
	readAt      time.Time
	confirmedAt time.Time // zero if the revision is known to have changed
	watchers    map[clock.Signal]bool
	affirmed    map[string]bool
	turn        chan struct{}
}

// Of returns the Known of a store.
func Of(db sqldb.Tables) *Known { return sqldb.Remembered[Known](db) }

var none = new(Records)

// Records returns the latest copy, which is empty until IsRead.
func (k *Known) Records() *Records { return cmp.Or(k.records.Load(), none) }

// IsRead reports whether the store has read the records.
func (k *Known) IsRead() bool { return k.records.Load() != nil }

// TakeTurn waits until no other caller is comparing or changing the records.
func (k *Known) TakeTurn(ctx context.Context) (leave func(), err error) {
	k.mu.Lock()
	if k.turn == nil {
		k.turn = make(chan struct{}, 1)
	}
	turn := k.turn
	k.mu.Unlock()
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// MayRun is Records.Runs, except that it is false while the store still has to read the records.
func (k *Known) MayRun(reg *waybill.Registry, receiver *waybill.Receiver) bool {
	return (k.IsRead() || !k.isWanted.Load()) && k.Records().Runs(reg, receiver)
}

// Runnable returns the receivers of a lane, or of all lanes, that the program may run.
func (k *Known) Runnable(reg *waybill.Registry, lane string) []*waybill.Receiver {
	return slices.DeleteFunc(reg.Receivers(lane), func(r *waybill.Receiver) bool { return !k.MayRun(reg, r) })
}

// Current returns records that were current at most that long ago. Don't pass the tables of a transaction, which may see
// older rows.
func (k *Known) Current(ctx context.Context, db sqldb.Tables, age time.Duration) (*Records, error) {
	if records := k.Since(time.Now().Add(-age)); records != nil && age > 0 {
		return records, nil
	}
	k.isWanted.Store(true)
	began := time.Now()
	revision, err := sqldb.Find(ctx, db, "read what the services have declared", scan.One[int64], feature.SQL(db).revision)
	if err != nil {
		return nil, err
	}
	if current := append(revision, 0)[0]; k.IsRead() && current == k.Records().Revision {
		k.notice(current)
		return k.Records(), nil
	}
	records, err := Read(ctx, db)
	if err != nil {
		return nil, err
	}
	return k.replace(records, began), nil
}

// Since returns the records if they are known to have been current since a time, and otherwise nil.
func (k *Known) Since(since time.Time) *Records {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.confirmedAt.After(since) {
		return k.Records()
	}
	return nil
}

// replace keeps the records of a read that began later.
func (k *Known) replace(records *Records, began time.Time) *Records {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !began.Before(k.readAt) {
		k.records.Store(records)
		k.readAt, k.confirmedAt = began, began
		k.wake()
	}
	return k.Records()
}

// notice takes a revision that has just been read.
func (k *Known) notice(revision int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.confirmedAt = time.Now(); revision != k.Records().Revision {
		k.confirmedAt = time.Time{}
		k.wake()
	}
}

func (k *Known) wake() {
	for watcher := range k.watchers {
		watcher.Send()
	}
}

// Watch sends a signal when the records have changed or are known to be outdated, until stop is called.
func (k *Known) Watch(changed clock.Signal) (stop func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.watchers == nil {
		k.watchers = map[clock.Signal]bool{}
	}
	k.watchers[changed] = true
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.watchers, changed)
	}
}

// Affirm adds to what the process's heartbeat says that it declares: see store.QueueState.Declares.
func (k *Known) Affirm(digests []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.affirmed == nil {
		k.affirmed = map[string]bool{}
	}
	for _, digest := range digests {
		k.affirmed[digest] = true
	}
}

// Affirmed returns all that Affirm has got.
func (k *Known) Affirmed() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Sorted(maps.Keys(k.affirmed))
}

// LogCollisions logs each one once.
func (k *Known) LogCollisions(log *slog.Logger, records *Records, reg *waybill.Registry) {
	for _, c := range records.Collisions(reg) {
		if _, isLogged := k.logged.LoadOrStore(c, true); !isLogged {
			cmp.Or(log, slog.Default()).Error("another service owns a name that this one declares", "error", c)
		}
	}
}
