package main

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/behaviour"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// watch sets the worker's hooks, and its quarantine if the scenario asks for it. The hooks round waits down, because
// they have jitter.
func watch(options *bridge.Options, config behaviour.Config, r *receiver) {
	say := func(d *waybill.Delivery, format string, args ...any) {
		report(behaviour.Report{Kind: behaviour.Hooked, Event: d.Event.ID, Hook: fmt.Sprintf(format, args...)})
	}
	options.Quarantine = config.Quarantine
	options.WorkerHooks = worker.Hooks{
		Taken: func(d *waybill.Delivery, _ time.Duration) {
			say(d, "Taken")
			if jobIn(d.Event.Payload).Does == behaviour.Stall {
				report(behaviour.Report{Kind: behaviour.Blocked, Event: d.Event.ID})
				<-r.gate.Done()
				report(behaviour.Report{Kind: behaviour.Unblocked, Event: d.Event.ID})
			}
		},
		Ran: func(d *waybill.Delivery, _ time.Duration, err error) { say(d, "Ran(failed %t)", err != nil) },
		Acked: func(d *waybill.Delivery, ack store.Ack) {
			say(d, "Acked(%s, waits %s, its key %s)", ack.Status, ack.Wait.Truncate(time.Hour), ack.Postpone.Truncate(time.Minute))
		},
		Lost: func(d *waybill.Delivery) { say(d, "Lost") },
	}
}
