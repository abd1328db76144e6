package main

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
)

// newKey fires for new keys while one key has a backlog. It reports the longest wait, because the
// goal is a bound.
func (b bench) newKey(ctx context.Context) (results []result, err error) {
	for _, kind := range []struct {
		name string
		setup
	}{{"Flow.Key", setup{flow: keyed(waybill.Flow{})}}, {"OnEach", setup{onEach: true}}} {
		kind.slots, kind.lasts = 16, 100*time.Millisecond
		var waits []float64
		err := b.with(ctx, kind.setup, func(p *program) error {
			if err := p.fillKey(ctx, max(2000, b.scaled(1_000_000))); err != nil {
				return err
			}
			return p.serve(ctx, func(ctx context.Context) (err error) {
				if err = p.awaitAcks(ctx, 1); err == nil {
					waits, err = p.probe(ctx, 2*b.runs, b.scaledTime(time.Second))
				}
				return err
			})
		})
		if err != nil {
			return nil, err
		}
		what := kind.name + ": longest wait of a new key, ms"
		results = append(results, result{What: what, Value: slices.Max(waits), Against: "2 s", Base: 2000, AtMost: 1})
	}
	return results, nil
}

// givenUp is the longest wait that a probe measures.
const givenUp = 15 * time.Second

// probe fires for n new keys, one after the other. It returns their waits in milliseconds.
func (p *program) probe(ctx context.Context, n int, gap time.Duration) (waits []float64, err error) {
	for key := 1; key <= n && !slices.Contains(waits, milliseconds(givenUp)); key++ {
		if err := sleep(ctx, gap); err != nil {
			return nil, err
		}
		fired := map[string]time.Time{strconv.Itoa(key): time.Now()}
		if _, err := p.store.FireAll(ctx, jobOf(key)); err != nil {
			return nil, err
		}
		waits = append(waits, p.waitsOf(ctx, fired, givenUp)...)
	}
	return waits, ctx.Err()
}

// waitsOf returns the milliseconds from Fire to the first start of each key. A wait ends at the limit.
func (p *program) waitsOf(ctx context.Context, fired map[string]time.Time, limit time.Duration) (waits []float64) {
	for key, at := range fired {
		waiting, cancel := context.WithDeadline(ctx, at.Add(limit))
		wait := limit
		if p.awaitStarts(waiting, key, 1) == nil {
			runs := p.started()
			wait = min(limit, runs[slices.IndexFunc(runs, func(r run) bool { return r.key == key })].start.Sub(at))
		}
		cancel()
		waits = append(waits, milliseconds(wait))
	}
	return waits
}

// oneKey compares the gap between two runs of an ordered key with the latency of a new event.
func (b bench) oneKey(ctx context.Context) ([]result, error) {
	n := b.scaled(100)
	medians, err := b.alternate(
		func() (float64, error) { return b.gapOfRuns(ctx, n) },
		func() (float64, error) { return b.latency(ctx, setup{flow: ordered()}, n) },
		func() (float64, error) { return b.latency(ctx, setup{}, n) })
	const what = "from the end of a run to the next start, ms"
	return []result{
		{What: what, Value: medians[0], Against: "from Fire to the start, for an idle key", Base: medians[1], AtMost: 1},
		{What: what, Value: medians[0], Against: "from Fire to the start, without Flow", Base: medians[2], AtMost: 1},
	}, err
}

// pace is the time of a run and the time between two events, so that both receivers are equally idle.
const pace = 20 * time.Millisecond

func (b bench) gapOfRuns(ctx context.Context, n int) (float64, error) {
	var gaps []float64
	err := b.with(ctx, setup{flow: ordered(), lasts: pace}, func(p *program) error {
		if err := p.fillKey(ctx, n); err != nil {
			return err
		}
		err := p.serve(ctx, func(ctx context.Context) error { return p.awaitAcks(ctx, n) })
		for runs := p.started(); len(runs) > 1; runs = runs[1:] {
			gaps = append(gaps, milliseconds(runs[1].start.Sub(runs[0].end)))
		}
		return err
	})
	return median(gaps), err
}

func (b bench) latency(ctx context.Context, s setup, n int) (float64, error) {
	var waits []float64
	err := b.with(ctx, s, func(p *program) error {
		return p.serve(ctx, func(ctx context.Context) error {
			for i := range n {
				fired := time.Now()
				if _, err := p.store.FireAll(ctx, jobOf(i)); err != nil {
					return err
				}
				if err := p.awaitAcks(ctx, i+1); err != nil {
					return err
				}
				start := p.started()[i].start
				waits = append(waits, milliseconds(start.Sub(fired)))
				time.Sleep(time.Until(start.Add(pace)))
			}
			return nil
		})
	})
	return median(waits), err
}
