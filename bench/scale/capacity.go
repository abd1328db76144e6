package main

import (
	"context"
	"errors"
	"math"

	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// capacity measures several rates, because batches grow with the rate.
func (b *bench) capacity(ctx context.Context, cleanup *scratch.Cleanup) (err error) {
	highest := b.load(10_000) // a small machine needs longer for it
	highest.warmUp, highest.length = highest.warmUp/4, highest.length/2
	var trials []trial
	for _, l := range []load{b.load(100), b.load(1000), highest} {
		d, err := b.newDatabase(ctx, cleanup)
		if err != nil {
			return err
		}
		d.prunes = true
		old := 1000 + b.runs*int(float64(l.rate)*(l.warmUp+l.length).Seconds())
		if err := errors.Join(d.fillHistory(ctx, old), d.prepare(ctx)); err != nil {
			return err
		}
		trials = append(trials, b.steady(l, d))
	}
	if b.report.Rates, err = b.alternate(ctx, trials...); err == nil {
		b.report.Capacity = needsOf(b.report.Rates[0], b.report.Rates[1], b.report.Rates[2])
	}
	return err
}

// need is calculated for a rate. Cores are fully busy.
type need struct {
	Rate        float64 `json:"per_second"`
	Reached     bool    `json:"reached"` // otherwise the costs are those of a lower rate
	Postgres    float64 `json:"postgres_cores"`
	Process     float64 `json:"process_cores"`
	Redis       float64 `json:"redis_cores"`
	Firing      float64 `json:"firing_connections"`
	Connections float64 `json:"waybill_connections"`
	WAL         float64 `json:"wal_bytes_per_second"`
	Disk        float64 `json:"disk_bytes_per_day"`
}

// processConnections is from the table in docs/postgres.md, for one lane.
const processConnections = 8

// needsOf assumes that one process delivers no more than the highest measured rate.
func needsOf(at100, at1000, highest result) []need {
	at := func(rate float64, r result) need {
		second := cost{}.plus(rate, r.cost)
		return need{
			Rate: rate, Reached: r.Rate >= 0.95*rate,
			Postgres: second.Postgres / 1e6, Process: second.Process / 1e6, Redis: second.Redis / 1e6,
			Firing: math.Ceil(rate * r.Transaction / 1e3), Connections: processConnections * math.Ceil(rate/highest.Rate),
			WAL: second.WAL, Disk: rate * highest.Disk * 24 * 60 * 60, // tables grow by pages, so the most rows give the best figure
		}
	}
	return []need{at(100, at100), at(1000, at1000), at(10_000, highest), at(50_000, highest)}
}

// databases measures one program with 1, 2 and 4 stores on one queue server. Each has the same rate.
func (b *bench) databases(ctx context.Context, cleanup *scratch.Cleanup) (err error) {
	all := make([]*database, 4)
	for i := range all {
		if all[i], err = b.newDatabase(ctx, cleanup); err != nil {
			return err
		}
	}
	l := b.load(max(1, b.rate/len(all)))
	results, err := b.alternate(ctx, b.steady(l, all[:1]...), b.steady(l, all[:2]...), b.steady(l, all...))
	for i, r := range results {
		b.report.Databases = append(b.report.Databases, sized{1 << i, r})
	}
	return err
}
