package main

import (
	"context"
	"runtime"

	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// footprint is the memory of the process after a garbage collection.
type footprint struct {
	Deliveries int64  `json:"deliveries"`
	Heap       uint64 `json:"heap_bytes"`
	Total      uint64 `json:"total_bytes"` // that Go has not returned to the system
	Goroutines int    `json:"goroutines"`
}

// memory lets one relay and one worker deliver a million events.
func (b *bench) memory(ctx context.Context, cleanup *scratch.Cleanup) error {
	const steps = 5
	d, err := b.newDatabase(ctx, cleanup)
	if err != nil {
		return err
	}
	p, err := d.open(ctx, nil)
	if err != nil {
		return err
	}
	return b.serve(ctx, func(ctx context.Context) error {
		for range steps {
			if err := p.deliverBatches(ctx, b.scaled(1_000_000/steps)); err != nil {
				return err
			}
			if err := p.upkeep(ctx); err != nil {
				return err
			}
			runtime.GC()
			runtime.GC() // the second one empties each sync.Pool
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			b.report.Memory = append(b.report.Memory, footprint{p.acked.Load(), m.HeapAlloc, m.Sys - m.HeapReleased, runtime.NumGoroutine()})
		}
		return nil
	}, p)
}
