package schedule

import (
	"context"

	"github.com/waybill-go/waybill"
)

// Only a schedule's function knows what it fires. So relays report the name in their heartbeats, which lets a
// dashboard in another program show it.

// fired is what a schedule has fired last: an event, or else an Asynq task.
type fired struct{ event, taskType string }

// noteFired remembers the name of the schedule's event.
func (e *entry) noteFired(ctx context.Context, event any) {
	var f fired
	if task, ok := event.(interface{ TaskType() string }); ok {
		f.taskType = task.TaskType()
	} else if plan, err := e.store.Info().Registry.Plan(waybill.Suppress(ctx, "only the name is needed"), event); err == nil {
		f.event = plan.Event.Name
	}
	e.fired.Store(&f)
}

// recallFired finds out what another process has fired, by calling the schedule's function once with the same time.
func (e *entry) recallFired(ctx context.Context) {
	if e.fired.Load() == nil && !e.firedFor.IsZero() {
		event, _ := e.event(ctx, e.firedFor.UTC()) // after a failure it is nil, and the name stays unknown
		e.noteFired(ctx, event)
	}
}

// Fired returns the name of the event, or else the type of the task, for each schedule that has fired.
func (r *Runner) Fired() (events, taskTypes map[string]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	events, taskTypes = map[string]string{}, map[string]string{}
	for name, e := range r.entries {
		switch f := e.fired.Load(); {
		case f == nil:
		case f.event != "":
			events[name] = f.event
		case f.taskType != "":
			taskTypes[name] = f.taskType
		}
	}
	return events, taskTypes
}
