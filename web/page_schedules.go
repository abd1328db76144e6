package web

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var schedulesSection = section{
	title: "Schedules",
	pages: []view{{path: "/schedules", name: "schedules", answer: sharingPages(schedules), back: withoutParameters}},
	actions: []action{{
		name: "run_schedule", do: onSchedule(ops.RunSchedule), Title: "Run now", Single: true,
		accepts: []parameter{scheduleParam.once()},
	}, {
		name: "pause_schedule", do: pauseSchedule, Title: "Pause", Single: true,
		accepts: []parameter{scheduleParam.once(), forParam.orEmpty()},
	}, {
		name: "resume_schedule", do: onSchedule(ops.ResumeSchedule), Title: "Resume", Single: true,
		accepts: []parameter{scheduleParam.once()},
	}, {
		name: "remove_schedule", do: onSchedule(ops.RemoveSchedule), Title: "Remove", Single: true, Destroys: true,
		accepts: []parameter{scheduleParam.once()},
	}},
}

var scheduleParam = textParam("schedule")

// scheduleList is the page with all schedules.
type scheduleList struct {
	At        time.Time      `json:"at"`
	Schedules []ops.Schedule `json:"schedules"`
}

func schedules(r *request) (_ any, err error) {
	list := &scheduleList{}
	if list.Schedules, err = ops.Schedules(r.Context(), r.Store); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

// onSchedule returns the action that calls a function of package ops with the schedule of the form.
func onSchedule(
	change func(ctx context.Context, st store.Store, name string, a ops.Action) (ops.Effect, error),
) func(context.Context, *request, ops.Action) (Change, error) {
	return func(ctx context.Context, r *request, a ops.Action) (Change, error) {
		if !r.Form.Has("schedule") {
			return Change{}, refuse("name a schedule")
		}
		return changeOf(change(ctx, r.Store, r.FormValue("schedule"), a))
	}
}

func pauseSchedule(ctx context.Context, r *request, a ops.Action) (Change, error) {
	pause := func(ctx context.Context, st store.Store, name string, a ops.Action) (ops.Effect, error) {
		return ops.PauseSchedule(ctx, st, name, forParam.of(r), a)
	}
	return onSchedule(pause)(ctx, r, a)
}
