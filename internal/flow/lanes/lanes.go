// Package lanes combines what a store reads about each receiver into the states of lanes.
package lanes

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Horizon is the longest store.Lane.DueIn.
const Horizon = 24 * time.Hour

// Receivers returns the keys of the receivers of lanes.
func Receivers(reg *waybill.Registry, names []string) []string {
	keys := []string{}
	for _, receiver := range reg.Receivers("") {
		if slices.Contains(names, receiver.Lane) {
			keys = append(keys, receiver.Key)
		}
	}
	return keys
}

// Claimed describes the claimed rows of a receiver.
type Claimed struct {
	receiver                  string
	enqueuedAt, takenAt       time.Time
	queued                    int
	firstQueued               time.Time
	queuedExpired, anyExpired bool
}

// Receiver returns whose rows they are.
func (c Claimed) Receiver() string { return c.receiver }

func ScanClaimed(r scan.Row, c *Claimed) error {
	return r.Scan(&c.receiver, scan.Time(&c.enqueuedAt), scan.Time(&c.takenAt), &c.queued, scan.Time(&c.firstQueued),
		&c.queuedExpired, &c.anyExpired)
}

// Next is the first pending row of a receiver.
type Next struct {
	receiver         string
	availableAt, now time.Time
	newLimits        bool
}

// NextTurn returns the next work of a receiver, as a peek has found it.
func NextTurn(receiver string, at, now time.Time, newLimits bool) Next {
	return Next{receiver: receiver, availableAt: at, now: now, newLimits: newLimits}
}

func ScanNext(r scan.Row, n *Next) error {
	return r.Scan(&n.receiver, scan.Time(&n.availableAt), scan.Time(&n.now))
}

// Combine returns the state of each lane, by name. The pending rows are those of Receivers.
func Combine(
	reg *waybill.Registry, names []string, pauses []store.Pause, claimed []Claimed, next []Next,
) map[string]store.Lane {
	lanes := make(map[string]store.Lane, len(names))
	for _, name := range names {
		lanes[name] = store.Lane{DueIn: Horizon, NoneExpired: true}
	}
	for _, pause := range Pauses(reg, pauses) {
		if lane, asked := lanes[pause.Lane]; asked {
			lane.Pauses = append(lane.Pauses, pause)
			lanes[pause.Lane] = lane
		}
	}
	waits := map[string]bool{} // by receiver
	for _, rows := range claimed {
		receiver := reg.Receiver(rows.receiver)
		if receiver == nil || !slices.Contains(names, receiver.Lane) {
			continue
		}
		waits[rows.receiver] = rows.queued > 0
		name := receiver.Lane
		lane := lanes[name]
		lane.EnqueuedAt = clock.Latest(lane.EnqueuedAt, rows.enqueuedAt)
		lane.TakenAt = clock.Latest(lane.TakenAt, rows.takenAt)
		if rows.queued > 0 && (lane.Queued == 0 || rows.firstQueued.Before(lane.FirstQueued)) {
			lane.FirstQueued = rows.firstQueued
		}
		lane.Queued += rows.queued
		lane.Expired = lane.Expired || rows.queuedExpired
		lane.NoneExpired = lane.NoneExpired && !rows.anyExpired
		lanes[name] = lane
	}
	for _, row := range next {
		waits[row.receiver] = waits[row.receiver] || !row.availableAt.After(row.now)
		receiver := reg.Receiver(row.receiver)
		if receiver == nil { // a stock relay has just dropped it
			continue
		}
		name := receiver.Lane
		lane := lanes[name]
		if !slices.ContainsFunc(lane.Pauses, func(p store.Pause) bool { return p.Receiver == row.receiver }) {
			lane.NewLimits = lane.NewLimits || row.newLimits
			lane.DueIn = min(lane.DueIn, max(row.availableAt.Sub(row.now), 0))
			lanes[name] = lane
		}
	}
	for _, receiver := range reg.Receivers("") {
		if lane, asked := lanes[receiver.Lane]; asked && !waits[receiver.Key] {
			lane.Idle = append(lane.Idle, receiver.Key)
			lanes[receiver.Lane] = lane
		}
	}
	return lanes
}

// Describe names lanes in an error.
func Describe(names []string) string {
	if len(names) == 1 {
		return "lane " + names[0]
	}
	return fmt.Sprintf("%d lanes", len(names))
}
