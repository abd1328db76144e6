package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// usualDeliveries is how many deliveries in an hour make an hour without any unusual.
const usualDeliveries = 10

// findQuiet finds receivers for which nothing came in the last hour, but in the same hour of
// the last three days and of the same day a week ago. So a weekend or a night is no problem.
func (r *Report) findQuiet(ctx context.Context, st store.Store) error {
	quiet := slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
		return !receiver.Declared || receiver.problem != "" || receiver.Owed() > 0 || !r.isQuiet(receiver)
	})
	for _, days := range []int{1, 2, 3, 7} {
		if len(quiet) == 0 {
			return nil
		}
		usual, err := st.TallyHour(ctx, r.At.Add(-time.Hour).AddDate(0, 0, -days))
		if err != nil {
			return err
		}
		quiet = slices.DeleteFunc(quiet, func(receiver *Receiver) bool {
			return !slices.ContainsFunc(usual, func(sum store.Tally) bool {
				return sum.Receiver == receiver.Key && sum.Succeeded+sum.Failed >= usualDeliveries
			})
		})
	}
	if len(quiet) == 0 {
		return nil
	}
	keys := keysOf(quiet)
	var last time.Time
	for _, receiver := range quiet {
		last = clock.Latest(last, receiver.tallies[len(receiver.tallies)-1].Minute)
	}
	r.add(problem.Finding{ // it is one problem, because one program fires their events
		Kind: problem.Quiet, Receivers: keys, Since: last,
		What: fmt.Sprintf("no delivery came for %s since %s, unlike in this hour of other days", names(receiverNames(keys)), r.clock(last)),
	})
	return nil
}

// isQuiet reports whether the receiver worked before the last hour and not since.
func (r *Report) isQuiet(receiver *Receiver) bool {
	lastHour := since(receiver.tallies, r.At.Add(-tallySpan))
	return len(receiver.tallies) > 0 && !slices.ContainsFunc(lastHour, func(tally store.Tally) bool {
		return tally.Succeeded+tally.Failed+tally.Retried+max(0, tally.Owed) > 0
	})
}

// findStoppedSchedules finds the schedules that fire nothing.
func (r *Report) findStoppedSchedules(ctx context.Context, _ store.Store) error {
	all, err := r.schedules(ctx)
	if err != nil {
		return err
	}
	r.findSchedulesAhead(all)
	r.findSchedulesWithoutEffect(all)
	failing := slices.DeleteFunc(all, func(s Schedule) bool { return r.whyFailing(s) == "" })
	if len(failing) == 0 {
		return nil
	}
	first := failing[0]
	text := fmt.Sprintf("the schedule %s cannot start", first.Name)
	if !first.Next.IsZero() {
		text = fmt.Sprintf("the schedule %s is due since %s, and does not fire", first.Name, r.clock(first.Next))
	}
	if len(failing) > 1 {
		text += "; " + words.Count(len(failing)-1, "more fails", "more fail")
	}
	r.add(problem.Finding{
		Kind: problem.ScheduleFailing, Since: first.Next, What: text, Details: []string{r.whyFailing(first)},
	})
	return nil
}

// whyFailing returns why a schedule has not fired or started, or "". The row of a removed schedule
// stays. So a schedule counts as removed if relays run, and neither they nor this program declare it.
func (r *Report) whyFailing(s Schedule) string {
	const undeclared = "no running relay declares it"
	var relays time.Time // since when one runs
	for _, process := range r.Processes {
		if process.Kind == "relay" {
			relays = clock.EarliestSet(relays, process.StartedAt)
		}
	}
	declared := slices.ContainsFunc(r.registry.Schedules(), func(own waybill.Schedule) bool { return own.Name == s.Name })
	switch overdue := s.Overdue >= graceTime.Seconds(); {
	case s.Error != "" && (s.Overdue > 0 || s.Next.IsZero()):
		return Brief(s.Error)
	case overdue && s.Relays > 0:
		return "its relays report no error: restart them"
	case overdue && (declared || relays.IsZero()):
		return undeclared
	case s.Next.IsZero() && s.Relays == 0 && !relays.IsZero() && r.At.Sub(relays) >= deploymentTime:
		return undeclared
	}
	return ""
}

// findSchedulesAhead finds schedules that leave out times, because the clock was set back.
func (r *Report) findSchedulesAhead(all []Schedule) {
	for _, s := range all {
		if !schedule.LeavesOutTimes(port.ScheduleLine{Spec: s.Spec, Next: s.Next}, r.At) {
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
func (r *Report) findSchedulesWithoutEffect(all []Schedule) {
	for _, s := range all {
		if strings.HasPrefix(s.Error, schedule.NoReceiver) && r.whyFailing(s) == "" {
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
