package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/system"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/store"
)

// CheckpointEvery is the number of tasks between two checkpoints. After a checkpoint, PostgreSQL logs each page in full
// when it first changes, and both databases have to write that page again. So an index that gets random keys costs a
// page for each task once it has many more pages than there are tasks between two checkpoints.
const CheckpointEvery = 1000

// Past says what a store contains before a run. Its zero value is empty tables.
type Past struct {
	History *History
	Pruned  bool // one old event is deleted for each new one
}

// Checkpointed measures the Asynq Outbox at full speed, with a checkpoint after every CheckpointEvery tasks. The costs
// include the checkpoints, but the rate does not include the time that they take.
func (l Load) Checkpointed(ctx context.Context, past Past) (_ Sample, err error) {
	if past.History != nil {
		if l, err = past.History.use(ctx, l); err != nil {
			return nil, err
		}
	}
	l.countsPages = l.OnMySQL
	return l.inShop(ctx, system.AsynqOutbox, QuickCheck, func(ctx context.Context, s *shop) (Sample, error) {
		if err := s.checkpoint(ctx); err != nil {
			return nil, err
		}
		return s.sample(ctx, func() (total time.Duration, err error) {
			for left := l.Jobs; left > 0; left -= CheckpointEvery {
				took, err := s.untilCheckpoint(ctx, min(left, CheckpointEvery), past.Pruned)
				if err != nil {
					return 0, err
				}
				total += took
			}
			return total, nil
		})
	})
}

// untilCheckpoint delivers n tasks and returns their time. A prune runs at the same time.
func (s *shop) untilCheckpoint(ctx context.Context, n int, pruned bool) (time.Duration, error) {
	var pruning errgroup.Group
	if pruned {
		limited := &limitedPrune{Store: s.app.Store, events: n, exactly: true}
		pruning.Go(func() error { return limited.run(ctx) })
	}
	took, err := s.deliverN(ctx, n)
	if err := errors.Join(err, pruning.Wait()); err != nil {
		return 0, err
	}
	sleep(ctx, afterwork)
	return took, s.checkpoint(ctx)
}

// checkpoint writes the changed pages to the disk. MySQL has no such statement, but it does the same for tables that
// are to be exported, and that needs no change to the server's settings.
func (r *run) checkpoint(ctx context.Context) error {
	if !r.OnMySQL {
		return r.exec(ctx, "CHECKPOINT")
	}
	conn, err := r.env.DB.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	flush := fmt.Sprintf("FLUSH TABLES orders, %s, %s, %s FOR EXPORT", r.table("event"), r.table("delivery"), r.table("history"))
	if _, err := conn.ExecContext(ctx, flush); err != nil {
		return err
	}
	_, err = conn.ExecContext(context.WithoutCancel(ctx), "UNLOCK TABLES")
	return err
}

// Prune measures how fast a relay deletes old events, including its pauses between the batches. No tasks run meanwhile.
func (l Load) Prune(ctx context.Context, history *History) (Sample, error) {
	l, err := history.use(ctx, l)
	if err != nil {
		return nil, err
	}
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		app, err := r.open(ctx, system.AsynqOutbox, func() {})
		if err != nil {
			return nil, err
		}
		return r.sample(ctx, func() (time.Duration, error) {
			began, limited := time.Now(), &limitedPrune{Store: app.Store, events: l.Jobs}
			err := limited.run(ctx)
			r.Jobs = max(1, limited.deleted)
			return time.Since(began), err
		})
	})
}

// limitedPrune is a store in which the relays' prune finds a limited number of old events.
type limitedPrune struct {
	store.Store
	events  int
	exactly bool // otherwise the last batch has its usual size

	deleted int
	err     error
}

func (p *limitedPrune) run(ctx context.Context) error {
	prune.New(p, log, prune.Settings{}).Once(ctx)
	if err := cmp.Or(p.err, context.Cause(ctx)); err != nil || p.deleted >= p.events {
		return err
	}
	return fmt.Errorf("the prune found only %d of %d old events: use a larger -history", p.deleted, p.events)
}

func (p *limitedPrune) Prune(ctx context.Context, request store.PruneRequest) (pruned store.Pruned, _ error) {
	if p.deleted >= p.events {
		return store.Pruned{}, nil
	}
	request.Keep, request.Keeps = oldAge/2, nil
	if p.exactly {
		request.Limit = p.events - p.deleted
	}
	pruned, p.err = p.Store.Prune(ctx, request)
	p.deleted += int(pruned.Events)
	if p.exactly && p.deleted >= p.events {
		pruned.Next = 0 // the pause after the last batch would only delay the checkpoint
	}
	return pruned, p.err
}
