package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
)

// measurement measures a program that is not served yet.
type measurement func(context.Context, *program) ([]result, error)

// onQueues measures a program with 10 slots on each queue. They run side by side, because they mostly sleep.
func (b bench) onQueues(ctx context.Context, names []string, s setup, measure measurement) ([]result, error) {
	names = slices.DeleteFunc(slices.Clone(names), func(queue string) bool { return b.onMySQL && queue == riverQueue })
	return sideBySide(ctx, names, func(ctx context.Context, queue string) (results []result, err error) {
		s := s
		s.queue, s.slots = queue, 10
		err = b.with(ctx, s, func(p *program) (err error) {
			results, err = measure(ctx, p)
			return err
		})
		for i := range results {
			results[i].What = queue + ": " + results[i].What
		}
		return results, err
	})
}

func sideBySide[T any](ctx context.Context, all []T, measure func(context.Context, T) ([]result, error)) ([]result, error) {
	results := make([][]result, len(all))
	group, ctx := errgroup.WithContext(ctx)
	for i, one := range all {
		group.Go(func() (err error) {
			results[i], err = measure(ctx, one)
			return err
		})
	}
	err := group.Wait()
	return slices.Concat(results...), err
}

// hang lets one key hang, and then a second one. After each, it fires for 20 healthy keys.
func (b bench) hang(ctx context.Context) (results []result, err error) {
	withOutbox := append(slices.Clone(queues), asynqOutbox)
	for _, load := range []struct {
		name   string
		queues []string
		quick  int // runs of a key before it hangs
		setup
	}{
		{"at once", withOutbox, 0, setup{flow: keyed(waybill.Flow{})}},
		{"after quick runs", withOutbox, 200, setup{flow: keyed(waybill.Flow{})}},
		{"beside a receiver", queues, 0, setup{flow: keyed(waybill.Flow{}), neighbour: true}},
		{"as targets beside a receiver", queues, 0, setup{onEach: true, neighbour: true}},
		{"with a concurrency of 5", withOutbox, 0, setup{flow: keyed(waybill.Flow{Limit: waybill.Limit{Concurrency: 5}})}},
		{"with a concurrency of 5 and checks after 100 ms", []string{asynqOutbox}, 0, setup{
			flow: keyed(waybill.Flow{Limit: waybill.Limit{Concurrency: 5}}), taskCheck: 100 * time.Millisecond,
		}},
	} {
		load.lastsFor = func(key string, n int) time.Duration {
			if strings.HasPrefix(key, "hanging") && n >= load.quick {
				return hangs
			}
			return 0
		}
		measured, err := b.onQueues(ctx, load.queues, load.setup, b.twoKeysHang(load.name, load.quick))
		if err != nil {
			return nil, err
		}
		results = append(results, measured...)
	}
	return results, nil
}

const healthyKeys = 20

func (b bench) twoKeysHang(name string, quick int) measurement {
	return func(ctx context.Context, p *program) (results []result, err error) {
		measure := func(ctx context.Context) error {
			for hanging := 1; hanging <= 2; hanging++ {
				ran, err := b.besideHangingKey(ctx, p, hanging, quick)
				if err != nil {
					return err
				}
				what := fmt.Sprintf("healthy keys that ran within 5 s; hanging keys: %d, %s", hanging, name)
				results = append(results, result{What: what, Value: ran, Against: "all", Base: healthyKeys, AtLeast: 1})
			}
			return nil
		}
		err = p.serve(ctx, func(ctx context.Context) error { return during(ctx, measure, p.firePings) })
		return results, err
	}
}

// besideHangingKey adds a key that hangs. It returns how many healthy keys then run within 5 s.
func (b bench) besideHangingKey(ctx context.Context, p *program, number, quick int) (ran float64, err error) {
	const within = 5 * time.Second
	hanging := fmt.Sprint("hanging-", number)
	if err := p.fire(ctx, 2*quick+30, func(int) job { return job{[]string{hanging}} }); err != nil {
		return 0, err
	}
	starting, cancel := context.WithTimeout(ctx, givenUp)
	defer cancel()
	_ = p.awaitStarts(starting, hanging, quick+1) // the first key may have left no slot
	if err := sleep(ctx, b.scaledTime(2*time.Second)); err != nil {
		return 0, err
	}
	fired := map[string]time.Time{}
	err = p.fire(ctx, healthyKeys, func(i int) job {
		key := fmt.Sprintf("healthy-%d-%d", number, i)
		fired[key] = time.Now()
		return job{[]string{key}}
	})
	for _, wait := range p.waitsOf(ctx, fired, within) {
		if wait < milliseconds(within) {
			ran++
		}
	}
	return ran, err
}

// firePings gives a neighbour an event each second, until ctx ends.
func (p *program) firePings(ctx context.Context) error {
	for p.neighbour && ctx.Err() == nil {
		if _, err := p.store.FireAll(ctx, ping{}); err != nil && ctx.Err() == nil {
			return err
		}
		_ = sleep(ctx, time.Second)
	}
	return nil
}

// backlog fires for new keys behind the backlog of one key.
func (b bench) backlog(ctx context.Context) (results []result, err error) {
	for _, load := range []struct {
		name  string
		quick int // empty runs before the slow ones
		lasts time.Duration
	}{
		{"runs of 100 ms", 0, 100 * time.Millisecond},
		{"runs that have just slowed down to 500 ms", 1000, 500 * time.Millisecond},
	} {
		s := setup{flow: keyed(waybill.Flow{}), lastsFor: func(_ string, n int) time.Duration {
			if n < load.quick {
				return 0
			}
			return load.lasts
		}}
		measured, err := b.onQueues(ctx, queues, s, func(ctx context.Context, p *program) (results []result, err error) {
			if err := p.fillKey(ctx, max(2000, b.scaled(20_000))); err != nil {
				return nil, err
			}
			err = p.serve(ctx, func(ctx context.Context) error {
				if err := p.awaitStarts(ctx, "0", load.quick+1); err != nil {
					return err
				}
				waits, err := p.probe(ctx, 2*b.runs, b.scaledTime(500*time.Millisecond))
				if err == nil {
					what := "longest wait of a new key behind " + load.name + ", ms"
					results = []result{{What: what, Value: slices.Max(waits), Against: "2 s", Base: 2000, AtMost: 1}}
				}
				return err
			})
			return results, err
		})
		if err != nil {
			return nil, err
		}
		results = append(results, measured...)
	}
	return results, nil
}

// slowRuns measures what a backlog of slow runs costs a neighbour and the queue.
func (b bench) slowRuns(ctx context.Context) ([]result, error) {
	type load struct {
		setup
		measure measurement
	}
	return sideBySide(ctx, []load{
		{setup{lasts: 8 * time.Second, neighbour: true}, b.waitOfNeighbour},
		{setup{lasts: time.Second, flow: keyed(waybill.Flow{})}, b.messagesPerRun},
		{setup{lasts: 8 * time.Second, flow: keyed(waybill.Flow{})}, b.messagesPerRun},
	}, func(ctx context.Context, l load) ([]result, error) {
		return b.onQueues(ctx, queues, l.setup, l.measure)
	})
}

func (b bench) waitOfNeighbour(ctx context.Context, p *program) ([]result, error) {
	if err := p.fillKey(ctx, 2000); err != nil {
		return nil, err
	}
	var waits []float64
	err := p.serve(ctx, func(ctx context.Context) error {
		fired := map[string]time.Time{}
		for i := range b.scaled(45) {
			if err := sleep(ctx, time.Second); err != nil {
				return err
			}
			key := fmt.Sprint("ping-", i)
			fired[key] = time.Now()
			if _, err := p.store.FireAll(ctx, ping{key}); err != nil {
				return err
			}
		}
		waits = p.waitsOf(ctx, fired, givenUp)
		return ctx.Err()
	})
	what := fmt.Sprintf("median wait of a quick receiver beside runs of %s, ms", p.lasts)
	return []result{{What: what, Value: median(waits), Against: "2 s", Base: 2000, AtMost: 1}}, err
}

func (b bench) messagesPerRun(ctx context.Context, p *program) ([]result, error) {
	if err := p.fillKey(ctx, 2000); err != nil {
		return nil, err
	}
	r := result{What: fmt.Sprintf("messages of a key with runs of %s", p.lasts), Against: "its runs", AtMost: 3}
	err := p.serve(ctx, func(ctx context.Context) error {
		err := errors.Join(p.awaitStarts(ctx, "0", 1), sleep(ctx, b.scaledTime(time.Minute)))
		r.Value, r.Base = float64(p.sent.Load()), float64(len(p.started()))
		return err
	})
	return []result{r}, err
}

// stuck measures the rate of a key with one worker. Then it adds a second process, in which all runs hang.
func (b bench) stuck(ctx context.Context) ([]result, error) {
	s := setup{flow: keyed(waybill.Flow{}), lasts: 50 * time.Millisecond}
	return b.onQueues(ctx, queues, s, func(ctx context.Context, p *program) ([]result, error) {
		r := result{What: "runs a second of a key beside a stuck worker", Against: "without that worker", AtLeast: 0.5}
		const shortest = 3 * time.Second // a key can stand still for a second when the stuck worker joins
		measured := make(chan struct{})
		stuck, err := p.open(ctx, func(string) error { <-measured; return nil })
		if err == nil {
			err = p.fillKey(ctx, max(2000, b.scaled(10_000)))
		}
		if err != nil {
			return nil, err
		}
		err = p.serve(ctx, func(ctx context.Context) (err error) {
			if err := p.awaitAcks(ctx, 50); err != nil {
				return err
			}
			if r.Base, err = p.startsPerSecond(ctx, max(b.scaledTime(3*time.Second), shortest)); err != nil {
				return err
			}
			return p.process(ctx, stuck, func(ctx context.Context) (err error) {
				defer close(measured)
				if err = sleep(ctx, b.scaledTime(2*time.Second)); err == nil {
					r.Value, err = p.startsPerSecond(ctx, max(b.scaledTime(12*time.Second), shortest))
				}
				return err
			})
		})
		return []result{r}, err
	})
}

func (p *program) startsPerSecond(ctx context.Context, length time.Duration) (float64, error) {
	before, began := len(p.started()), time.Now()
	err := sleep(ctx, length)
	return float64(len(p.started())-before) / time.Since(began).Seconds(), err
}
