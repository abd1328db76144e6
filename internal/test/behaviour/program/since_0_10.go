//go:build !before_0_10

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/behaviour"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

func init() { newer = api10{} }

type api10 struct{}

func (api10) cancel(reason error) error { return waybill.Cancel(reason) }

func (api10) snooze(wait time.Duration) error { return waybill.Snooze(wait) }

func (api10) unavailable(err error) error { return waybill.Unavailable(err) }

func (api10) expire(options *waybill.Options, after time.Duration) { options.ExpiresAfter = after }

func (api10) newServer(outbox *waybillasynq.Outbox, redis asynq.RedisConnOpt, config asynq.Config) *asynq.Server {
	return outbox.NewServer(redis, config)
}

func (api10) onMany(reg *waybill.Registry, name string, options waybill.Options, o behaviour.Options, r *receiver) {
	options.MaxEvents = o.MaxEvents
	dest := &destination{quota: o.Quota}
	waybill.OnMany(reg, name, func(ctx context.Context, jobs []troubledJob) error {
		deliveries := waybill.DeliveriesFrom(ctx)
		var call []int64
		for _, d := range deliveries {
			call = append(call, d.Event.ID)
		}
		for _, d := range deliveries {
			reportStart(d, call)
		}
		if err := dest.admit(call); err != nil {
			return err
		}
		var first error
		failed := map[int]error{}
		for i, job := range jobs {
			failed[i] = r.act(ctx, deliveries[i], behaviour.Job(job))
			first = cmp.Or(first, failed[i])
		}
		if o.Except {
			return waybill.Except(failed)
		}
		return first
	}, options)
}

// watch rounds the waits down, because they have jitter.
func (api10) watch(options *bridge.Options, config behaviour.Config, r *receiver) {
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
