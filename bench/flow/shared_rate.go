package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

const sharedPerSecond = 100

// Each member has a lane and an event with its own name. Only the last has no backlog.
var (
	busyMembers = []string{"import", "export", "sync"}
	allMembers  = append(slices.Clone(busyMembers), "urgent")
)

// sharedTrial is what one program has measured.
type sharedTrial struct{ rate, smallestPart, excess, longestWait, deadlocks float64 }

// sharedRate lets three receivers in three lanes, with two relays each, deliver backlogs under one rate.
func (b bench) sharedRate(ctx context.Context) ([]result, error) {
	worst := sharedTrial{smallestPart: sharedPerSecond}
	rates, err := b.alternate(func() (float64, error) {
		var trial sharedTrial
		err := b.with(ctx, setup{lanes: allMembers}, func(p *program) (err error) {
			trial, err = b.shareRate(ctx, p)
			return err
		})
		worst.smallestPart, worst.excess = min(worst.smallestPart, trial.smallestPart), max(worst.excess, trial.excess)
		worst.longestWait, worst.deadlocks = max(worst.longestWait, trial.longestWait), worst.deadlocks+trial.deadlocks
		return trial.rate, err
	})
	if err != nil {
		return nil, err
	}
	return []result{
		{What: "starts a second of all members", Value: rates[0], Against: "the rate", Base: sharedPerSecond, AtLeast: 0.95},
		{
			What: "starts a second of the slowest member", Value: worst.smallestPart,
			Against: "a third", Base: rates[0] / 3, AtLeast: 0.9,
		},
		{
			What: "most starts above rate × T in any time T", Value: worst.excess,
			Against: "5 × Burst", Base: float64(len(allMembers)+1) * sharedPerSecond, AtMost: 1,
		},
		{What: "longest wait of urgent work, ms", Value: worst.longestWait, Against: "1 s", Base: 1000, AtMost: 1},
		{What: "deadlocks, plus one", Value: worst.deadlocks + 1, Against: "none", Base: 1, AtMost: 1},
	}, nil
}

func (b bench) shareRate(ctx context.Context, p *program) (trial sharedTrial, err error) {
	const warmUp, probes = 2 * time.Second, 6
	length := b.scaledTime(6 * time.Second)
	before, err := p.deadlocks(ctx)
	if err != nil {
		return trial, err
	}
	err = p.serveMembers(ctx, func(ctx context.Context, st store.Store) error {
		fire := func(member, key string, n int) error {
			event := waybill.Event{Name: member, Payload: strconv.AppendQuote(nil, key)}
			_, err := st.FireAll(ctx, slices.Repeat([]any{event}, n)...)
			return err
		}
		for _, member := range busyMembers {
			if err := fire(member, member, sharedPerSecond*int((warmUp+length).Seconds()+probes)); err != nil {
				return err
			}
		}
		if err := sleep(ctx, warmUp); err != nil {
			return err
		}
		began, first := time.Now(), len(p.started())
		if err := sleep(ctx, length); err != nil {
			return err
		}
		runs, seconds := p.started()[first:], time.Since(began).Seconds()
		trial.rate, trial.smallestPart = float64(len(runs))/seconds, sharedPerSecond
		for _, member := range busyMembers {
			own := slices.DeleteFunc(slices.Clone(runs), func(r run) bool { return r.key != member })
			trial.smallestPart = min(trial.smallestPart, float64(len(own))/seconds)
		}
		for i := range probes {
			key, fired := fmt.Sprint("urgent", i), time.Now()
			if err := fire("urgent", key, 1); err != nil {
				return err
			}
			trial.longestWait = max(trial.longestWait, p.waitsOf(ctx, map[string]time.Time{key: fired}, givenUp)[0])
			if err := sleep(ctx, b.scaledTime(time.Second)/2); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return trial, err
	}
	after, err := p.deadlocks(ctx)
	trial.excess, trial.deadlocks = mostAbove(sharedPerSecond, p.started()), after-before
	return trial, err
}

// serveMembers runs a worker and two relays for each member, while f runs.
func (p *program) serveMembers(ctx context.Context, f func(context.Context, store.Store) error) error {
	reg := waybill.NewRegistry("shop")
	flow := &waybill.Flow{SharedRate: "crm", Limit: waybill.Limit{Rate: sharedPerSecond}}
	begin := func(_ context.Context, d *waybill.Delivery) error {
		key, err := strconv.Unquote(string(d.Event.Payload))
		p.begin(key)
		return err
	}
	for _, member := range allMembers {
		reg.Add(waybill.Receiver{Key: member, Event: member, Run: begin, Options: waybill.Options{Lane: member, Flow: flow}})
	}
	queue, closeQueue, err := wire.OpenQueue(ctx, p.queueOptions)
	if err != nil {
		return err
	}
	defer closeQueue()
	var st store.Store
	var parts []func(context.Context) error
	for range 2 { // relays of one store would poll together
		if st, err = p.openStore(ctx, reg); err != nil {
			return err
		}
		for _, lane := range allMembers {
			id := fmt.Sprint("relay-", len(parts))
			r, err := relay.New(relay.Config{Store: st, Backend: queue, Lane: lane, ID: id, Logger: log})
			if err != nil {
				return err
			}
			parts = append(parts, r.Run)
		}
	}
	w, err := worker.New(worker.Config{Store: st, Backend: queue, Slots: p.slots, Logger: log})
	if err != nil {
		return err
	}
	return during(ctx, func(ctx context.Context) error { return f(ctx, st) }, append(parts, w.Run)...)
}

// deadlocks returns the server's count. In MySQL, that includes other databases.
func (p *program) deadlocks(ctx context.Context) (n float64, err error) {
	if p.pool == nil {
		const text = "SELECT `count` FROM information_schema.innodb_metrics WHERE name = 'lock_deadlocks'"
		err = p.mysqlPool.QueryRowContext(ctx, text).Scan(&n)
		return n, err
	}
	if _, err := p.buffers(ctx); err != nil { // makes the sessions report
		return 0, err
	}
	err = p.pool.QueryRow(ctx, `SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()`).Scan(&n)
	return n, err
}
