package web

import (
	"cmp"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/phrase"
)

// processRow is one program. Each of its relays and workers has a heartbeat, but an operator starts and stops them together.
type processRow struct {
	Name, Version, digest  string
	Relays, Workers, Slots int
	Lanes, Receivers       []string
	Differs                string
	StartedAt              time.Time
}

// ProcessRows groups the heartbeats by process. Two releases that run under one name stay apart.
func (o *overviewPage) ProcessRows() (rows []*processRow) {
	for _, p := range o.Processes {
		name := phrase.ProcessName(p.ID)
		i := slices.IndexFunc(rows, func(r *processRow) bool {
			return r.Name == name && r.Version == p.Version && r.digest == p.Digest
		})
		if i < 0 {
			i, rows = len(rows), append(rows, &processRow{Name: name, Version: p.Version, digest: p.Digest})
		}
		row := rows[i]
		if p.Kind == "relay" {
			row.Relays++
		} else {
			row.Workers++
		}
		row.Slots += p.Slots
		for _, lane := range p.Lanes {
			row.Lanes = slices.Compact(slices.Sorted(slices.Values(append(row.Lanes, cmp.Or(o.queueOf(lane), lane)))))
		}
		row.Receivers = slices.Compact(slices.Sorted(slices.Values(slices.Concat(row.Receivers, p.Receivers))))
		row.Differs = cmp.Or(row.Differs, p.Differs)
		row.StartedAt = clock.EarliestSet(row.StartedAt, p.StartedAt)
	}
	return rows
}

// queueOf returns the name under which the users of an Asynq Outbox know a lane, or "" for any other lane.
func (o *overviewData) queueOf(lane string) string {
	for _, known := range o.Lanes {
		if known.Name == lane && known.AsynqQueue != "" {
			return "queue " + known.AsynqQueue
		}
	}
	return ""
}
