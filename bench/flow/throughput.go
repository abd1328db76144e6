package main

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// orderedKeys delivers three rows of each key, with order and without any Flow.
func (b bench) orderedKeys(ctx context.Context) ([]result, error) {
	keys := b.scaled(10_000)
	event := func(i int) job { return jobOf(i % keys) }
	rates, err := b.alternate(b.drain(ctx, setup{flow: ordered()}, 3*keys, event), b.drain(ctx, setup{}, 3*keys, event))
	goal := 0.5
	if b.onMySQL {
		goal = 0.6
	}
	return []result{{
		What: strconv.Itoa(keys) + " ordered keys, deliveries a second", Value: rates[0],
		Against: "without Flow", Base: rates[1], AtLeast: goal,
	}}, err
}

// targets measures what turns cost a receiver that has not asked for them.
func (b bench) targets(ctx context.Context) (results []result, err error) {
	const perEvent, all = 10, 1000
	event := func(i int) (j job) {
		for k := range perEvent {
			j.Keys = append(j.Keys, strconv.Itoa((i*perEvent+k)%all))
		}
		return j
	}
	for _, load := range []struct {
		name   string
		events int
		setup
	}{
		{"10 slots, runs of 10 ms", 500, setup{onEach: true, slots: 10, lasts: 10 * time.Millisecond}},
		{"empty runs", 2000, setup{onEach: true}},
	} {
		n, plain := b.scaled(load.events), load.setup
		plain.noWindow = true
		rates, err := b.alternate(b.drain(ctx, load.setup, n, event), b.drain(ctx, plain, n, event))
		if err != nil {
			return nil, err
		}
		results = append(results, result{
			What: "OnEach with 1000 targets, " + load.name + ", deliveries a second", Value: rates[0],
			Against: "NoWindow, which takes no turns", Base: rates[1], AtLeast: 0.97,
		})
	}
	return results, nil
}

// drain returns a trial that fires a backlog. It measures from the first start to the last outcome.
func (b bench) drain(ctx context.Context, s setup, events int, event func(int) job) func() (float64, error) {
	n := events * len(event(0).Keys)
	return func() (rate float64, err error) {
		err = b.with(ctx, s, func(p *program) error {
			if err := errors.Join(p.fire(ctx, events, event), p.analyze(ctx)); err != nil {
				return err
			}
			return p.serve(ctx, func(ctx context.Context) error {
				if err := p.awaitAcks(ctx, n); err != nil {
					return err
				}
				ended := time.Now()
				rate = float64(n) / ended.Sub(p.started()[0].start).Seconds()
				return nil
			})
		})
		return rate, err
	}
}
