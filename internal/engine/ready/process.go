package ready

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

// Process describes how a process uses its servers.
type Process struct {
	Store store.Store
	Role  Role // in the store
	Queue backend.TaskBackend
	Lanes map[string]Role // in the queue
}

// Check returns why the process cannot deliver. It returns Busy only if nothing else is wrong.
func (p Process) Check(ctx context.Context) error {
	err := p.checkStore(ctx)
	if err == nil || IsBusy(err) {
		if err := p.checkQueues(ctx); err != nil {
			return err
		}
	}
	return err
}

// IsBusy reports whether err is a Busy.
func IsBusy(err error) bool { return errors.As(err, new(Busy)) }

func (p Process) checkStore(ctx context.Context) error {
	if err := p.Store.Check(As(ctx, p.Role)); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	return nil
}

func (p Process) checkQueues(ctx context.Context) (busy error) {
	checker, ok := p.Queue.(backend.Checker)
	if !ok {
		return nil
	}
	info := p.Store.Info()
	for _, lane := range slices.Sorted(maps.Keys(p.Lanes)) {
		role := p.Lanes[lane]
		if len(info.Registry.Receivers(lane)) == 0 { // the default lane always exists
			role = 0
		}
		if busy != nil { // each try would leave a blocked connection in RabbitMQ
			role &^= Relay
		}
		if err := checker.Check(As(ctx, role), info.Queue(lane)); err != nil {
			if err = fmt.Errorf("queue of lane %s: %w", lane, err); !IsBusy(err) {
				return err
			}
			busy = err
		}
	}
	return busy
}

const grantsInterval = 2 * time.Second

// AwaitGrants waits while the store's role lacks a grant, because receivers could run again and again
// without an outcome. It only logs other errors, because an outage must not stop the application.
func (p Process) AwaitGrants(ctx context.Context, log *slog.Logger) {
	for logged := ""; ; {
		err := p.checkStore(ctx)
		switch missing := errors.As(err, new(Missing)); {
		case err == nil || ctx.Err() != nil:
			return
		case !missing && logged == "":
			log.Warn("the store may not work as it is configured", "error", err)
			return
		case missing && logged != err.Error():
			logged = err.Error()
			log.Error("nothing is delivered until the role has its grants", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(grantsInterval):
		}
	}
}

// WarnOfQueues logs why the queue of a lane cannot be used.
func (p Process) WarnOfQueues(ctx context.Context, log *slog.Logger) {
	if err := p.checkQueues(ctx); err != nil && ctx.Err() == nil {
		log.Warn("the queue may not work as it is configured", "error", err)
	}
}
