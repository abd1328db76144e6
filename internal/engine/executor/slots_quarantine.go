package executor

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/quarantine"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
)

// startHeartbeat also starts the quarantine, which keeps its state in the heartbeat.
func (e *Executor) startHeartbeat(ctx context.Context) (stop func()) {
	if !e.config.Quarantine {
		return heartbeat.Start(e.store, e.log, e.describe, &e.tally)
	}
	var leave func()
	e.quarantine, leave = quarantine.Join(e.store, e.id, e.log)
	row, stopHeartbeat := heartbeat.StartRow(e.store, e.log, e.describe, &e.tally)
	stopGuard := e.quarantine.Start(ctx, row, e.config.Lanes)
	return func() {
		stopGuard()
		stopHeartbeat()
		leave()
	}
}

// passQuarantine is quarantine.Guard.Admit, and lets everything pass without the option.
func (e *Executor) passQuarantine(d *waybill.Delivery) (end func(ran bool), delay time.Duration) {
	if e.quarantine == nil {
		return func(bool) {}, 0
	}
	return e.quarantine.Admit(e.runs, d)
}
