package executor

import (
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
)

// A worker that can't reach its database can neither start a message nor hand it back, so it should leave the queue to
// the others. A take that lasts long is no evidence of that, because a slow database needs its slots filled all the more.
// So the worker only stops fetching when a take has failed, or when a heartbeat and then a test write have. It fetches
// again as soon as a take or a test write succeeds, so one bad row only stops it for a round trip.

// checkDatabaseEvery is the pause between two test writes. A worker whose calls succeed doesn't send any.
const checkDatabaseEvery = time.Second

// databaseWorks sends a test write, after a statement has failed.
func (e *Executor) databaseWorks() bool {
	works := record.Works(e.runs, e.store)
	if works {
		e.slots.SetCutOff(false)
	}
	return works
}

// watchDatabase notices the beginning and the end of an outage even if the worker has no message, until it stops.
func (e *Executor) watchDatabase() {
	missed := 0
	for clock.Sleep(e.stopping, checkDatabaseEvery) {
		before := missed
		if !e.slots.IsCutOff() {
			missed = heartbeat.Missed(e.stopping, e.store)
		}
		hasJustMissed := missed > 0 && missed != before
		if hasJustMissed || e.slots.IsCutOff() {
			e.slots.SetCutOff(!record.Works(e.stopping, e.store))
		}
	}
}
