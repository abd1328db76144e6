package ops

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/text/words"
)

// findStoppedSchedules finds the schedules that fire nothing.
func (r *Report) findStoppedSchedules() {
	r.findSchedulesAhead()
	r.findSchedulesWithoutEffect()
	r.findIgnoredSchedulePauses()
	failing := slices.DeleteFunc(slices.Clone(r.Schedules), func(s Schedule) bool { return r.whyFailing(s) == "" })
	if len(failing) == 0 {
		return
	}
	first := failing[0]
	since := first.dueSince()
	text := fmt.Sprintf("the schedule %s cannot start", first.Name)
	if !since.IsZero() {
		text = fmt.Sprintf("the schedule %s is due since %s, and does not fire", first.Name, r.clock(since))
	}
	if len(failing) > 1 {
		text += "; " + words.Count(len(failing)-1, "more fails", "more fail")
	}
	r.add(problem.Finding{
		Kind: problem.ScheduleFailing, Since: since, What: text, Details: []string{r.whyFailing(first)},
	})
}

func (r *Report) findIgnoredSchedulePauses() {
	for _, s := range r.Schedules {
		if s.Pause != nil && len(s.Pause.IgnoredBy) > 0 {
			r.add(ignoredPause("schedule "+s.Name, s.Pause.IgnoredBy))
		}
	}
}

// whyFailing returns why a schedule has not fired or started, or "". A paused one never fails. The row of a former
// schedule stays. So a schedule counts as former if relays run, and neither they nor this program declare it.
func (r *Report) whyFailing(s Schedule) string {
	const undeclared = "no running relay declares it"
	var relays time.Time // since when one runs
	for _, process := range r.Processes {
		if process.Kind == "relay" {
			relays = clock.EarliestSet(relays, process.StartedAt)
		}
	}
	switch overdue := s.Overdue >= graceTime.Seconds(); {
	case s.Pause != nil:
		return ""
	case s.Error != "" && (s.Overdue > 0 || s.Next.IsZero()):
		return Brief(s.Error)
	case overdue && s.Relays > 0:
		return "its relays report no error: restart them"
	case overdue && (s.Declared || relays.IsZero()):
		return undeclared
	case s.Next.IsZero() && s.Relays == 0 && !relays.IsZero() && r.At.Sub(relays) >= deploymentTime:
		return undeclared
	}
	return ""
}

// findSchedulesAhead finds schedules that leave out times, because the clock was set back.
func (r *Report) findSchedulesAhead() {
	for _, s := range r.Schedules {
		if s.Pause != nil || !schedule.LeavesOutTimes(port.ScheduleLine{Spec: s.Spec, Next: s.Next}, r.At) {
			continue
		}
		r.add(problem.Finding{
			Kind:    problem.Clock,
			What:    fmt.Sprintf("the schedule %s fires nothing until %s", s.Name, r.clock(s.Next)),
			Details: []string{"the database's clock was set back, and no time may fire twice"},
			Remedy: problem.Remedy{
				Advice:  "if the clock is right now, delete the schedule's row, so that it starts again:",
				Command: command.DeleteSchedule(r.driver.ScheduleTableName(), s.Name),
			},
		})
	}
}

// findSchedulesWithoutEffect finds schedules that have fired an event without a receiver.
func (r *Report) findSchedulesWithoutEffect() {
	for _, s := range r.Schedules {
		if s.hasNoEffect() && r.whyFailing(s) == "" {
			r.add(problem.Finding{
				Kind:    problem.ScheduleFailing,
				What:    fmt.Sprintf("the schedule %s has no effect", s.Name),
				Details: []string{Brief(s.Error)},
				Remedy: problem.Remedy{
					Advice:  "correct the event's name, or declare a receiver in the programs with relays; this lists them:",
					Command: command.Receivers,
				},
			})
		}
	}
}

func (s Schedule) hasNoEffect() bool {
	return s.Pause == nil && strings.HasPrefix(s.Error, schedule.NoReceiver)
}

// dueSince returns the first time that has not fired, or the time of a request that waits.
func (s Schedule) dueSince() time.Time {
	if s.Run.waits() {
		return clock.EarliestSet(s.Next, s.Run.At)
	}
	return s.Next
}
