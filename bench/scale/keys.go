package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/internal/feature/plug"
	feature "github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store/postgres"
)

// keyFigures describes a schedule with keys. No relay claims meanwhile, so that the rates only differ in the firing.
type keyFigures struct {
	Keys        int     `json:"keys"` // that are due together
	Rate        float64 `json:"keys_per_second"`
	FireAllRate float64 `json:"fire_all_per_second"`
	Heap        float64 `json:"peak_heap_bytes"`
	LongestEdit float64 `json:"longest_edit_ms"`

	IdleKeys    int     `json:"idle_keys"`
	IdleBuffers float64 `json:"idle_buffers"` // of a look for due keys
	FewBuffers  float64 `json:"idle_buffers_with_10_keys"`
}

// keys compares a schedule with keys with FireAll, in turns and with new tables for each trial.
func (b *bench) keys(ctx context.Context, cleanup *scratch.Cleanup) (err error) {
	figures := keyFigures{IdleKeys: b.scaled(1_000_000)}
	if figures.FewBuffers, err = b.idleBuffers(ctx, cleanup, 10); err != nil {
		return err
	}
	if figures.IdleBuffers, err = b.idleBuffers(ctx, cleanup, figures.IdleKeys); err != nil {
		return err
	}
	for _, n := range []int{10_000, 100_000} {
		figures.Keys, figures.Heap, figures.LongestEdit = b.scaled(n), 0, 0
		var rates, controls []float64
		for range b.runs {
			control, controlErr := b.fireAllRate(ctx, cleanup, figures.Keys)
			rate, err := b.keyRate(ctx, cleanup, &figures)
			if err := errors.Join(controlErr, err); err != nil {
				return err
			}
			rates, controls = append(rates, rate), append(controls, control)
		}
		slices.Sort(rates)
		slices.Sort(controls)
		figures.Rate, figures.FireAllRate = rates[b.runs/2], controls[b.runs/2]
		b.report.Keys = append(b.report.Keys, figures)
	}
	return nil
}

var keyEvent = waybill.Event{Name: "report.due", Payload: payload}

// openKeys returns a store whose keys are due after some time. It has no statistics, as after an import.
func (b *bench) openKeys(ctx context.Context, cleanup *scratch.Cleanup, keys int, dueIn string) (*database, *postgres.Store, error) {
	d, err := b.newDatabase(ctx, cleanup)
	if err != nil {
		return nil, nil, err
	}
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "report", Event: keyEvent.Name, Run: func(context.Context, *waybill.Delivery) error { return nil }})
	waybill.EveryKey(reg, "report", func(string, time.Time) (waybill.Event, error) { return keyEvent, nil })
	st, err := postgres.Open(ctx, d.pool, reg, d.options)
	return d, st, errors.Join(err, d.exec(ctx, `ALTER TABLE schedule_key SET (autovacuum_enabled = false)`), d.exec(ctx, `
INSERT INTO schedule_key (schedule, key, spec, changed_at, next_at, try_at)
SELECT 'report', 'customer-' || i, 'CRON_TZ=Europe/Berlin 0 6 * * *', at, at, at
  FROM generate_series(1, $1::integer) AS i, date_trunc('second', now() + $2::text::interval) AS at`, keys, dueIn))
}

func (b *bench) idleBuffers(ctx context.Context, cleanup *scratch.Cleanup, keys int) (float64, error) {
	d, _, err := b.openKeys(ctx, cleanup, keys, "1 day")
	if err != nil {
		return 0, err
	}
	// This is the statement with which a relay looks for due keys.
	const look = `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON)
SELECT try_at FROM schedule_key WHERE schedule = 'report' AND try_at IS NOT NULL ORDER BY try_at LIMIT 1`
	var plans []struct{ Plan map[string]any }
	if err := d.pool.QueryRow(ctx, look).Scan(&plans); err != nil {
		return 0, err
	}
	return plans[0].Plan["Shared Hit Blocks"].(float64) + plans[0].Plan["Shared Read Blocks"].(float64), nil
}

func (b *bench) fireAllRate(ctx context.Context, cleanup *scratch.Cleanup, n int) (float64, error) {
	_, st, err := b.openKeys(ctx, cleanup, 0, "0")
	began := time.Now()
	for left := n; left > 0 && err == nil; left -= 500 {
		_, err = st.FireAll(ctx, slices.Repeat([]any{keyEvent}, min(left, 500))...)
	}
	return float64(n) / time.Since(began).Seconds(), err
}

// keyRate runs the relay's service, and keeps editing the key that is due next.
func (b *bench) keyRate(ctx context.Context, cleanup *scratch.Cleanup, figures *keyFigures) (rate float64, err error) {
	d, st, err := b.openKeys(ctx, cleanup, figures.Keys, "0")
	if err != nil {
		return 0, err
	}
	runtime.GC()
	running, stop := context.WithCancel(ctx)
	var service errgroup.Group
	defer service.Wait()
	defer stop()
	began := time.Now()
	service.Go(func() error {
		feature.KeysPlug.StoreService(plug.Relay{Store: st, Log: log}).Run(running)
		return nil
	})
	for {
		var key string
		err := d.pool.QueryRow(ctx, `SELECT key FROM schedule_key WHERE schedule = 'report' AND try_at <= now() ORDER BY try_at LIMIT 1`).Scan(&key)
		if errors.Is(err, pgx.ErrNoRows) {
			break
		}
		editBegan := time.Now()
		if err == nil {
			err = pgx.BeginFunc(ctx, d.pool, func(tx pgx.Tx) error { return schedule.Set(ctx, st, tx, "report", key, "0 9 * * *") })
		}
		if err != nil || time.Since(began) > 10*patience {
			return 0, errors.Join(errors.New("the keys haven't all fired"), err)
		}
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		figures.Heap = max(figures.Heap, float64(m.HeapAlloc))
		figures.LongestEdit = max(figures.LongestEdit, time.Since(editBegan).Seconds()*1e3)
		time.Sleep(20 * time.Millisecond)
	}
	rate = float64(figures.Keys) / time.Since(began).Seconds()
	var events int
	if err := d.pool.QueryRow(ctx, `SELECT count(*) FROM event`).Scan(&events); err != nil || events != figures.Keys {
		return 0, errors.Join(fmt.Errorf("%d keys have fired %d events", figures.Keys, events), err)
	}
	return rate, nil
}
