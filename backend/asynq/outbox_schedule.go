package asynq

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/schedule"
)

// Every declares a periodic task. It replaces asynq.Scheduler.Register, and takes the same spec, task and
// options. Run records the task once for each time, however many processes run. So all of them can
// declare it. The name identifies the schedule in the database; see waybill.Every.
//
// Times are in UTC unless the spec begins with CRON_TZ=. A time is skipped while the task's TaskID or
// Unique key is in use.
func (o *Outbox) Every(name, spec string, task *asynq.Task, opts ...asynq.Option) error {
	if _, _, err := o.compose(task, opts); err != nil {
		return fmt.Errorf("asynq: schedule %q: %w", name, err)
	}
	own := periodic{outbox: o, task: task, opts: slices.Clone(opts)}
	event := func(time.Time) schedule.Firer { return own }
	// A mistake must not stay in the store's registry, because the caller can handle the error.
	reg := o.store.Info().Registry
	probe := waybill.NewRegistry()
	waybill.Every(probe, name, spec, event)
	if err := probe.Err(); err != nil {
		return fmt.Errorf("asynq: %w", err)
	}
	if slices.ContainsFunc(reg.Schedules(), func(other waybill.Schedule) bool { return other.Name == name }) {
		return fmt.Errorf("asynq: schedule %q: the name is used twice: every schedule needs its own", name)
	}
	waybill.Every(reg, name, spec, event)
	return nil
}

// periodic is the task of a schedule.
type periodic struct {
	outbox *Outbox
	task   *asynq.Task
	opts   []asynq.Option
}

func (p periodic) Fire(ctx context.Context, tx waybill.Tx) error {
	_, err := p.outbox.Enqueue(ctx, tx, p.task, p.opts...)
	if isKeyInUse(err) {
		return fmt.Errorf("%w: %w", waybill.ErrDuplicate, err)
	}
	return err
}
