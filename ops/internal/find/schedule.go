package find

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// stoppedSchedules finds the schedules that fire nothing, and those that fire during their pause.
func stoppedSchedules(s *read.State) (found []problem.Finding) {
	var failing []read.Schedule
	for _, one := range s.Schedules {
		if !one.Paused && schedule.LeavesOutTimes(schedule.Line{Spec: one.Spec, Next: one.Next}, s.At) {
			found = append(found, scheduleAhead(s, one))
		}
		switch {
		case one.Paused && len(one.OldRelays) > 0:
			found = append(found, ignoredPause("schedule "+one.Name, one.OldRelays))
		case one.Failure != "":
			failing = append(failing, one)
		case one.NoEffect:
			found = append(found, scheduleWithoutEffect(one))
		}
	}
	if len(failing) > 0 {
		found = append(found, failingSchedules(s, failing))
	}
	return found
}

func failingSchedules(s *read.State, failing []read.Schedule) problem.Finding {
	first := failing[0]
	text := fmt.Sprintf("the schedule %s cannot start", first.Name)
	if !first.DueSince.IsZero() {
		text = fmt.Sprintf("the schedule %s has been due since %s, and does not fire", first.Name, s.Clock(first.DueSince))
	}
	if len(failing) > 1 {
		text += "; " + words.Count(len(failing)-1, "more fails", "more fail")
	}
	found := problem.Finding{
		Kind: problem.ScheduleFailing, Since: first.DueSince, What: text, Details: []string{first.Failure},
	}
	if !first.Declared {
		found.Otherwise = "if it is no longer needed, use `" + command.RemoveSchedule(first.Name) + "`"
		found.Remedy = problem.Remedy{Advice: "start its program; this lists what runs:", Command: command.Processes}
	}
	return found
}

// scheduleAhead is for a schedule that leaves out times, because the clock was set back.
func scheduleAhead(s *read.State, one read.Schedule) problem.Finding {
	return problem.Finding{
		Kind:    problem.Clock,
		What:    fmt.Sprintf("the schedule %s fires nothing until %s", one.Name, s.Clock(one.Next)),
		Details: []string{"the database's clock was set back, and no time may fire twice"},
		Remedy: problem.Remedy{
			Advice:  "if the clock is right now, delete the schedule's row, so that it starts again:",
			Command: command.DeleteSchedule(s.ScheduleTable, one.Name),
		},
	}
}

func scheduleWithoutEffect(one read.Schedule) problem.Finding {
	found := problem.Finding{
		Kind:    problem.ScheduleFailing,
		What:    fmt.Sprintf("the schedule %s has no effect", one.Name),
		Details: []string{phrase.Brief(one.Error)},
		Remedy: problem.Remedy{
			Advice:  "correct the event's name, or declare a receiver in the programs with relays; this lists them:",
			Command: command.Receivers,
		},
	}
	if one.OneKey {
		found.Remedy = problem.Remedy{
			Advice: "remove the dedupe key, or add the time to it; this lists the schedules:", Command: command.Schedules,
		}
	}
	return found
}
