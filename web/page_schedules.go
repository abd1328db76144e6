package web

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var schedulesSection = section{
	title: "Schedules",
	pages: []view{{
		path: "/schedules", name: "schedules", answer: sharingPages(schedules), back: withoutParameters,
		accepts: []parameter{scheduleKeyParam.orEmpty()},
	}, scheduleKeysView},
	actions: []action{{
		name: "run_schedule", do: onSchedule(ops.RunSchedule), Title: "Run now", Single: true,
		accepts: []parameter{scheduleParam.once()},
	}, {
		name: "pause_schedule", do: pauseSchedule, Title: "Pause", Single: true,
		accepts: []parameter{scheduleParam.once(), forParam.orEmpty(), replaceOption},
	}, {
		name: "resume_schedule", do: onSchedule(ops.ResumeSchedule), Title: "Resume", Single: true,
		accepts: []parameter{scheduleParam.once()},
	}, {
		name: "remove_schedule", do: onSchedule(ops.RemoveSchedule), Title: "Remove", Single: true, Destroys: true,
		accepts: []parameter{scheduleParam.once()},
	}},
}

var scheduleParam, scheduleKeyParam = textParam("schedule"), textParam("key")

// scheduleList is the page with all schedules.
type scheduleList struct {
	At        time.Time      `json:"at"`
	Schedules []ops.Schedule `json:"schedules"`

	Key      string            `json:"key,omitempty"`      // that was looked up
	KeyTimes []ops.ScheduleKey `json:"key_times,omitzero"` // in each schedule that has it
}

// HasKeys reports whether there is a key to look up.
func (l *scheduleList) HasKeys() bool {
	return slices.ContainsFunc(l.Schedules, func(s ops.Schedule) bool { return s.Keys != nil })
}

// CanRun reports whether a schedule can be run on request.
func (*scheduleList) CanRun(s ops.Schedule) bool { return s.Relays > 0 && s.Keys == nil }

// CanRunAny reports whether an operator sees a button for that.
func (l *scheduleList) CanRunAny() bool { return slices.ContainsFunc(l.Schedules, l.CanRun) }

// Keys counts the keys of a schedule.
func (*scheduleList) Keys(n int) string { return phrase.ScheduleKeys(n) }

func schedules(r *request) (_ any, err error) {
	list := &scheduleList{}
	if list.Schedules, err = ops.Schedules(r.Context(), r.Store); err != nil {
		return nil, err
	}
	if list.Key = scheduleKeyParam.of(r); list.Key != "" {
		if list.KeyTimes, err = ops.FindScheduleKey(r.Context(), r.Store, list.Key); err != nil {
			return nil, err
		}
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

// onSchedule returns the action that calls a function of package ops with the schedule of the form.
func onSchedule(
	change func(ctx context.Context, st store.Store, name string, a ops.Action) (ops.Effect, error),
) func(context.Context, *request, ops.Action) (changeData, error) {
	return func(ctx context.Context, r *request, a ops.Action) (changeData, error) {
		if !r.Form.Has("schedule") {
			return changeData{}, refuse("name a schedule")
		}
		return changeOf(change(ctx, r.Store, r.FormValue("schedule"), a))
	}
}

func pauseSchedule(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	pause := func(ctx context.Context, st store.Store, name string, a ops.Action) (ops.Effect, error) {
		return ops.PauseSchedule(ctx, st, name, forParam.of(r), a)
	}
	return onSchedule(pause)(ctx, r, a)
}
