package batches

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/relayed"
	"github.com/waybill-go/waybill/internal/storage/perstore"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

const (
	// lookGap is the shortest time between two looks, because the relay of each lane reports its poll.
	lookGap = 250 * time.Millisecond
	// endedAtOnce is how many batches one transaction ends.
	endedAtOnce = 100
	// endTimeout limits that transaction.
	endTimeout = 2 * time.Minute
	// retryIn is the wait of a batch that could not be ended.
	retryIn = 10 * time.Second
	// A completion event can need a key that a producer holds. The relay usually doesn't wait for it, so that other
	// batches are not delayed. But then it would never get a key that producers use all the time, so in each round one
	// batch may wait for longWait. That is below PostgreSQL's default deadlock_timeout of 1 s, so the relay gives up
	// before a deadlock ends a producer's transaction.
	longWait = 400 * time.Millisecond
	// usualWait is how long a batch waits for a locked key before the relay logs and stores the error.
	usualWait = time.Minute
)

// Ender ends the batches of a store. It remembers a member that keeps each batch open, so a look usually costs one
// lookup for each batch, however large that is.
type Ender struct {
	store store.Store
	log   *slog.Logger

	watched map[int64]int64     // the member that keeps each batch open
	retryAt map[int64]time.Time // of batches that could not be ended; behind a lock, the time of the first try
	logged  string              // the error of the last look
}

// NewEnder does not connect.
func NewEnder(st store.Store, log *slog.Logger) *Ender {
	return &Ender{store: st, log: log, retryAt: map[int64]time.Time{}}
}

// Only one Ender of a store works in a process. It gets the notices of all.
var (
	notices   perstore.Values[clock.Signal]
	exclusive perstore.Exclusive
)

// Notice makes Run look at the batches, if a poll has found an open one. It does not block.
func (e *Ender) Notice(open bool) {
	if noticed, found := notices.Find(e.store); found && open {
		noticed.Send()
	}
}

// Run ends batches until ctx ends. It uses the database only after a Notice.
func (e *Ender) Run(ctx context.Context) {
	noticed, leave := notices.Join(e.store, clock.NewSignal)
	defer leave()
	exclusive.Run(ctx, e.store, func() {
		for clock.Sleep(ctx, lookGap) {
			select {
			case <-ctx.Done():
			case <-noticed:
				e.Once(ctx)
			}
		}
	})
}

// Once ends the batches that can end now. It only logs failures, because deliveries must continue.
func (e *Ender) Once(ctx context.Context) {
	switch err := e.Look(ctx); {
	case err == nil:
		e.logged = ""
	case ctx.Err() == nil && err.Error() != e.logged:
		e.logged = err.Error()
		e.log.Error("ending batches failed", "error", err)
	}
}

// Look is Once for a caller that handles the error.
func (e *Ender) Look(ctx context.Context) error {
	db := port.Of(e.store).Tables()
	if !feature.Knows(db, "batch") {
		return nil
	}
	open, blockers, err := findBlockers(ctx, db, e.watched)
	if err != nil {
		return err
	}
	e.watched = blockers
	maps.DeleteFunc(e.retryAt, func(id int64, _ time.Time) bool {
		_, isOpen := blockers[id]
		return !isOpen
	})
	isUndeclared := func(receiver string) bool { return e.store.Info().Registry.Receiver(receiver) == nil }
	var together, alone []Batch
	for _, b := range open {
		switch retryAt, hasFailed := e.retryAt[b.ID]; {
		case blockers[b.ID] != 0, slices.ContainsFunc(b.Ordered, isUndeclared):
		case !hasFailed:
			together = append(together, b)
		case !time.Now().Before(retryAt):
			alone = append(alone, b)
		}
	}
	for group := range slices.Chunk(together, endedAtOnce) {
		if len(group) == 1 || e.end(ctx, group, sqldb.NoWait) != nil {
			for _, b := range group {
				e.endAlone(ctx, db, b, sqldb.NoWait)
			}
		}
	}
	rand.Shuffle(len(alone), func(i, j int) { alone[i], alone[j] = alone[j], alone[i] })
	lockWait := sqldb.WaitUpTo(longWait)
	for _, b := range alone {
		e.endAlone(ctx, db, b, lockWait)
		lockWait = sqldb.NoWait
	}
	return nil
}

// endAlone gives a batch its own transaction, so that a fault harms only that batch. It postpones a batch that fails,
// except behind a lock. It logs a new error, and stores it for the status.
func (e *Ender) endAlone(ctx context.Context, db sqldb.Tables, b Batch, lockWait sqldb.LockWait) {
	err := e.end(ctx, []Batch{b}, lockWait)
	if err == nil || ctx.Err() != nil {
		return
	}
	if sqldb.KindOf(err) == sqldb.LockTimeout {
		e.retryAt[b.ID] = cmp.Or(e.retryAt[b.ID], time.Now())
		if time.Since(e.retryAt[b.ID]) < usualWait {
			return
		}
	} else {
		e.retryAt[b.ID] = time.Now().Add(retryIn)
	}
	if text := store.CleanText(err.Error()); text != b.Error {
		args := named.Args{"id": b.ID, "state": jsonText(state{text})}
		err = errors.Join(err, db.Write(ctx, feature.SQL(db).setState(args)))
		e.log.Error("batch not ended, trying again", "batch_id", b.ID, "error", err)
	}
}

// end ends batches in one transaction. It leaves those that are locked, and those with a member that keeps them open.
func (e *Ender) end(ctx context.Context, due []Batch, lockWait sqldb.LockWait) error {
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	var ended []Batch
	err := e.store.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		db := port.Of(in).Tables()
		locked, events, err := lock(ctx, db, due)
		if err != nil {
			return err
		}
		// Since the look, a transaction can have added a member, or a retry or a replay can have reopened one.
		ended = slices.DeleteFunc(locked, func(b Batch) bool { return b.Blocker() != 0 })
		if len(ended) == 0 {
			return nil
		}
		// Members would seem to have settled if their deliveries were hidden.
		if err := db.CheckVisible(ctx, "delivery", "history", "batch_member"); err != nil {
			return err
		}
		if err := fireFollowing(ctx, in, ended, events, lockWait); err != nil {
			return err
		}
		return finish(ctx, db, ended)
	})
	if err != nil {
		return err
	}
	for _, b := range ended {
		e.log.Debug("batch ended", "batch_id", b.ID, "event_id", b.FiredID,
			"succeeded", b.Succeeded, "failed", b.Failed, "cancelled", b.Cancelled)
	}
	return nil
}

// lock returns the batches that it has locked with their progress, and their column next_event by id.
func lock(ctx context.Context, db sqldb.Tables, due []Batch) (locked []Batch, events map[int64][]byte, err error) {
	ids := make([]int64, len(due))
	for i, b := range due {
		ids[i] = b.ID
	}
	events = map[int64][]byte{}
	read := func(r scan.Row, b *Batch) error {
		var event []byte
		err := scanBatchWith(r, b, &event)
		events[b.ID] = event
		return err
	}
	if err := db.WriteAndLock(ctx, sqldb.Query(&locked, read, feature.SQL(db).lock, named.Args{"ids": ids})); err != nil {
		return nil, nil, fmt.Errorf("lock the batch: %w", err)
	}
	// This needs statements of its own, because it must see the members of the transactions that had the lock before.
	return locked, events, readProgress(ctx, db, locked)
}

// fireFollowing fires the events of the batches that are not cancelled, and sets their FiredID.
func fireFollowing(ctx context.Context, in store.Store, ended []Batch, events map[int64][]byte, lockWait sqldb.LockWait) error {
	var plans []any
	var firing []*Batch
	for i := range ended {
		b := &ended[i]
		if !b.CancelledAt.IsZero() {
			continue
		}
		var next following
		if err := json.Unmarshal(events[b.ID], &next); err != nil {
			return fmt.Errorf("read its following event: %w", err)
		}
		plans = append(plans, next.plan(Result{b.ID, b.Name, b.Succeeded, b.Failed, b.Cancelled}))
		firing = append(firing, b)
	}
	db := port.Of(in).Tables()
	if err := db.LimitLockWaits(ctx, lockWait); err != nil {
		return err
	}
	ids, err := in.FireAll(relayed.With(ctx, relayed.Firing{Planned: true}), plans...)
	// The program has asked for only one event with that key, so the earlier one follows the batch.
	isDuplicate := errors.Is(err, waybill.ErrDuplicate) && len(plans) == 1 && len(ids) == 1
	if err != nil && !isDuplicate {
		return err
	}
	for i, b := range firing {
		b.FiredID = ids[i]
	}
	return db.LimitLockWaits(ctx, sqldb.UsualWait) // a commit that notifies waits for other such commits
}

// finish stores the totals of batches, and deletes their members and following events.
func finish(ctx context.Context, db sqldb.Tables, ended []Batch) error {
	sql := feature.SQL(db)
	var writes []sqldb.Statement
	for _, b := range ended {
		id := named.Args{"id": b.ID}
		totals := named.Args{
			"fired": b.FiredID, "members": b.Members, "succeeded": b.Succeeded, "failed": b.Failed, "cancelled": b.Cancelled,
		}
		writes = append(writes, sqldb.Exec(sql.end, id, totals), sqldb.Exec(sql.deleteMembers, id))
	}
	if err := db.Searching().Write(ctx, writes...); err != nil {
		return fmt.Errorf("record the end of the batch: %w", err)
	}
	return nil
}
