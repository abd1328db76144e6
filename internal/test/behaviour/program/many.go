package main

import (
	"cmp"
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/behaviour"
)

func onMany(reg *waybill.Registry, name string, options waybill.Options, o behaviour.Options, r *receiver) {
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
			return except(ctx, failed)
		}
		return first
	}, options)
}

// except compiles with both releases, because only the newer one takes a context.
func except(ctx context.Context, failed map[int]error) error {
	if older, isOlder := any(waybill.Except).(func(map[int]error) error); isOlder {
		return older(failed)
	}
	return any(waybill.Except).(func(context.Context, map[int]error) error)(ctx, failed)
}
