package demo

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

const (
	shopKeep = 24 * time.Hour // of finished events: the planner needs a day, and then the file stops growing
	// maxOwed stops the traffic, because a forgotten pause would otherwise fill the disk.
	maxOwed = 20_000
)

// shop is a run of RunShop. shop_receivers.go declares it, shop_traffic.go fires its events, and
// shop_history.go makes up its past.
type shop struct {
	demo
	outbox *waybillasynq.Outbox
	redis  *miniredis.Miniredis
	failed sync.Map // has the deliveries that have failed on purpose
}

// RunShop runs a small shop with some problems until ctx ends, and then removes everything that it created.
// It uses only Opened and Logger of config. The store is always a temporary file, because the shop writes
// made-up figures into it.
func RunShop(ctx context.Context, config Config) (err error) {
	s := &shop{demo: demo{Config: Config{Opened: config.Opened}, namespace: "waybill"}}
	s.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	defer func() { err = errors.Join(err, s.removeAll(ctx)) }()
	if err := s.run(ctx); ctx.Err() == nil {
		return err
	}
	return nil // a stop is the normal end, even during startup
}

func (s *shop) run(ctx context.Context) error {
	if err := s.openStore(ctx, s.registry(), shopKeep); err != nil {
		return err
	}
	if err := s.openRedis(); err != nil {
		return err
	}
	if err := s.startAsynq(); err != nil {
		return err
	}
	started := time.Now()
	if err := s.writeHistory(ctx, started); err != nil {
		return fmt.Errorf("write the history of the shop: %w", err)
	}
	if _, err := s.store.FireAll(ctx, firstEvents(started)...); err != nil {
		return err
	}
	for order := firstOrder - brokenImages; order < firstOrder; order++ {
		if err := s.record(ctx, nil, newTask(imageResize, order)); err != nil {
			return err
		}
	}
	if err := s.importProducts(ctx, firstImport-int(firstImportAge.Minutes())*sellerRate); err != nil {
		return err
	}
	if err := s.inTx(ctx, s.setStatementTimes); err != nil {
		return err
	}
	if s.Opened != nil {
		if err := s.Opened(s.store, s.queue); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.serve(ctx, slots, waybill.DefaultLane, "mail", "partners") })
	group.Go(func() error { return s.serve(ctx, campaignSlots, "campaigns") })
	group.Go(func() error { return s.outbox.Run(ctx) })
	group.Go(func() error { return s.trade(ctx, started) })
	return group.Wait()
}

func (s *shop) setStatementTimes(ctx context.Context, tx *sql.Tx) error {
	for i, customer := range customers {
		times := statementTimes[i%len(statementTimes)]
		if err := schedule.Set(ctx, s.store, waybill.FromSQL(tx), statementSchedule, customer, times); err != nil {
			return err
		}
	}
	return nil
}

// serve runs one worker for some lanes, and their relays.
func (s *shop) serve(ctx context.Context, slots int, lanes ...string) error {
	process := launch.Process{Store: s.store, Queue: s.queue, Relayed: lanes, Worked: lanes, Queued: lanes, Logger: s.Logger}
	relays, err := process.NewRelays(relay.Config{})
	w, workerErr := worker.New(worker.Config{Store: s.store, Backend: s.queue, Lanes: lanes, Slots: slots, Logger: s.Logger})
	if err := cmp.Or(err, workerErr); err != nil {
		return err
	}
	return relays.Run(ctx, w.Run)
}

// openRedis starts a Redis inside this process. Workers poll it rarely, because its scripts are slow.
func (s *shop) openRedis() error {
	server, url, err := s.startRedis()
	if err != nil {
		return err
	}
	queue, err := waybillasynq.Open(url, waybillasynq.Options{CheckInterval: 2 * time.Second, Logger: s.Logger})
	if err != nil {
		return err
	}
	s.redis, s.queue = server, queue
	s.onExit(func(context.Context) error { return queue.Close() })
	return nil
}

// startAsynq starts an Asynq server with an Outbox.
func (s *shop) startAsynq() error {
	redis := asynq.RedisClientOpt{Addr: s.redis.Addr(), ReadTimeout: 10 * time.Second}
	config := asynq.Config{Concurrency: 4, Queues: map[string]int{taskQueue: 1}, LogLevel: asynq.FatalLevel}
	outbox, err := waybillasynq.NewOutbox(s.store, redis, config, waybillasynq.OutboxOptions{Logger: s.Logger})
	if err != nil {
		return err
	}
	s.outbox = outbox
	s.onExit(func(context.Context) error { return outbox.Close() })
	if err := outbox.Every("expire-carts", "*/5 * * * *", asynq.NewTask("cart:expire", nil), inTaskQueue); err != nil {
		return err
	}
	server := outbox.NewServer(redis, config)
	if err := server.Start(outbox.Handler(asynq.HandlerFunc(s.runTask))); err != nil {
		return err
	}
	s.onExit(func(context.Context) error { server.Shutdown(); return nil })
	return nil
}

// trade fires the events of one order after the other, until ctx ends.
func (s *shop) trade(ctx context.Context, started time.Time) error {
	nextImport, nextCampaign := started.Add(importEvery-firstImportAge), started.Add(campaignEvery/2)
	for number := firstOrder; ; number++ {
		wait := untilNextOrder(time.Now())
		if !clock.Sleep(ctx, wait) {
			return nil
		}
		s.redis.FastForward(wait) // its keys do not expire by themselves
		owed, err := s.owed(ctx)
		if err != nil {
			return err
		}
		if owed >= maxOwed {
			continue
		}
		now := time.Now()
		if now.After(nextImport) {
			if err := s.importProducts(ctx, importSize); err != nil {
				return err
			}
			nextImport = now.Add(importEvery)
		}
		events := orderEvents(number, now)
		if now.After(nextCampaign) {
			events, nextCampaign = append(events, campaignEvents()...), now.Add(campaignEvery)
		}
		if err := s.record(ctx, events, newTask(anyTaskType(), number)); err != nil {
			return err
		}
	}
}

// importProducts fires the changes of the big seller as a batch, which a report follows.
func (s *shop) importProducts(ctx context.Context, products int) error {
	return s.store.Transaction(ctx, "", func(ctx context.Context, tx any, in store.Store) error {
		ids, err := in.FireAll(ctx, importEvents(products)...)
		if err != nil {
			return err
		}
		_, err = batch.Start(ctx, in, port.TxOf(tx), reportDue{"import"}, ids, batch.Options{Name: "import of " + bigSeller})
		return err
	})
}

// record writes events and a task in one transaction, as an application does.
func (s *shop) record(ctx context.Context, events []any, task *asynq.Task) error {
	return s.inTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		for _, event := range events {
			if _, err := s.store.Fire(ctx, waybill.FromSQL(tx), event); err != nil {
				return err
			}
		}
		_, err := s.outbox.Enqueue(ctx, waybill.FromSQL(tx), task, inTaskQueue)
		return err
	})
}
