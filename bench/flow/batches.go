package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/store"
)

const followsWithin = 2 * time.Second

// batches measures what a batch costs a drain, and how soon its event follows.
func (b bench) batches(ctx context.Context) ([]result, error) {
	size, open := b.scaled(100_000), b.scaled(1000)
	var endsOfLarge []float64
	large := func() (rate float64, err error) {
		err = b.with(ctx, setup{neighbour: true}, func(p *program) error {
			if err := errors.Join(p.startBatch(ctx, "large", size, time.Time{}), p.analyze(ctx)); err != nil {
				return err
			}
			return p.serve(ctx, func(ctx context.Context) error {
				if err := p.awaitAcks(ctx, size); err != nil {
					return err
				}
				rate = float64(size) / time.Since(p.started()[0].start).Seconds()
				err := p.awaitStarts(ctx, "after large", 1)
				endsOfLarge = append(endsOfLarge, p.longestWaitOfFollowing())
				return err
			})
		})
		return rate, err
	}
	rates, err := b.alternate(large, b.drain(ctx, setup{neighbour: true}, size, jobOf))
	if err != nil {
		return nil, err
	}
	waits, err := b.alternate(b.followAmong(ctx, open, 7), b.followAmong(ctx, 0, open))
	limit := milliseconds(followsWithin)
	return []result{{
		What: "a batch of " + strconv.Itoa(size) + ", deliveries a second", Value: rates[0],
		Against: "without a batch", Base: rates[1], AtLeast: 0.9,
	}, {
		What: "from its last run to the following one, ms", Value: median(endsOfLarge), Against: "2 s", Base: limit,
	}, {
		What: "the same among " + strconv.Itoa(open) + " open batches, ms", Value: waits[0], Against: "2 s", Base: limit, AtMost: 1,
	}, {
		What: "the same if they all end together, ms", Value: waits[1], Against: "2 s", Base: limit, AtMost: 1,
	}}, err
}

// followAmong returns a trial in which some batches stay open, and others end. It measures the longest wait.
func (b bench) followAmong(ctx context.Context, staying, ending int) func() (float64, error) {
	return func() (wait float64, err error) {
		err = b.with(ctx, setup{neighbour: true}, func(p *program) error {
			for i := range staying + ending {
				var due time.Time
				if i >= ending {
					due = time.Now().Add(time.Hour)
				}
				if err := p.startBatch(ctx, strconv.Itoa(i), 3, due); err != nil {
					return err
				}
			}
			return p.serve(ctx, func(ctx context.Context) error {
				err := p.awaitAcks(ctx, 4*ending)
				wait = p.longestWaitOfFollowing()
				return err
			})
		})
		return wait, err
	}
}

// startBatch fires a batch of jobs with a key. The run of its following event has the key "after KEY".
func (p *program) startBatch(ctx context.Context, key string, size int, due time.Time) error {
	events := make([]any, size)
	for i := range events {
		events[i] = waybill.Envelope{Event: job{[]string{key}}, DueAt: due}
	}
	return p.inTx(ctx, func(in store.Store, tx waybill.Tx) error {
		var members []int64
		for some := range slices.Chunk(events, 10_000) { // each call has the store's timeout
			ids, err := in.FireAll(ctx, some...)
			if err != nil {
				return err
			}
			members = append(members, ids...)
		}
		_, err := batch.Start(ctx, p.store, tx, ping{"after " + key}, members, batch.Options{Receivers: batch.Only(receiver)})
		return err
	})
}

// longestWaitOfFollowing returns the longest time from the last run of a batch to the following one, in milliseconds.
func (p *program) longestWaitOfFollowing() (longest float64) {
	lastEnd := map[string]time.Time{} // by the key of the following run
	for _, r := range p.started() {
		if ended, follows := lastEnd[r.key]; follows {
			longest = max(longest, milliseconds(r.start.Sub(ended)))
		} else if r.end.After(lastEnd["after "+r.key]) {
			lastEnd["after "+r.key] = r.end
		}
	}
	return longest
}
