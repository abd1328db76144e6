package feature

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// Services are the services of one relay. Each method calls the field of plug.Service with the same name.
type Services []plug.Service

// NewServices does not connect.
func NewServices(relay plug.Relay) (all Services) {
	for _, f := range All {
		if f.Service != nil {
			all = append(all, f.Service(relay))
		}
	}
	return all
}

// Start prepares the services for Run.
func (all Services) Start(ctx context.Context) {
	for _, s := range all {
		if s.Start != nil {
			s.Start(ctx)
		}
	}
}

// Run runs all services at the same time, until ctx ends.
func (all Services) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, s := range all {
		if s.Run != nil {
			running.Go(func() { s.Run(ctx) })
		}
	}
	running.Wait()
}

// Notice passes on what a poll has found.
func (all Services) Notice(lane store.Lane, work port.Work) {
	for _, s := range all {
		if s.Notice != nil {
			s.Notice(lane, work)
		}
	}
}

// Notified passes on a notification that names no lane.
func (all Services) Notified() {
	for _, s := range all {
		if s.Notified != nil {
			s.Notified()
		}
	}
}

// PollWhenNotified reports whether any service asks for that.
func (all Services) PollWhenNotified() bool {
	return slices.ContainsFunc(all, func(s plug.Service) bool { return s.PollWhenNotified })
}

// Describe adds the state of the services to the relay's.
func (all Services) Describe(state *store.QueueState) {
	for _, s := range all {
		if s.Describe != nil {
			s.Describe(state)
		}
	}
}

// CreateDue creates the deliveries that are due now.
func (all Services) CreateDue(ctx context.Context) {
	for _, s := range all {
		if s.CreateDue != nil {
			s.CreateDue(ctx)
		}
	}
}

// CleanUp does the housekeeping once.
func (all Services) CleanUp(ctx context.Context) {
	for _, s := range all {
		if s.CleanUp != nil {
			s.CleanUp(ctx)
		}
	}
}

// Deliver is for waybilltest.Deliver.
func (all Services) Deliver(ctx context.Context) (fired []int64, err error) {
	for _, s := range all {
		if s.Deliver != nil && err == nil {
			var events []int64
			events, err = s.Deliver(ctx)
			fired = append(fired, events...)
		}
	}
	return fired, err
}

// Advance is for waybilltest.Advance.
func (all Services) Advance(ctx context.Context, now time.Time) (err error) {
	for _, s := range all {
		if s.Advance != nil && err == nil {
			err = s.Advance(ctx, now)
		}
	}
	return err
}
