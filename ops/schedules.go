package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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

// Schedule is the state of a schedule.
type Schedule struct {
	Name string `json:"name"`
	Spec string `json:"spec"`
	// OtherSpec is set while running relays declare two specs. The times of both fire.
	OtherSpec string    `json:"other_spec,omitempty"`
	Last      time.Time `json:"last,omitzero"` // the latest time that has fired
	// Next is the first time that has not fired. It is zero until a relay has started the schedule.
	Next    time.Time `json:"next,omitzero"`
	Overdue float64   `json:"overdue_seconds,omitempty"` // since Next, if that is at least 30 seconds ago
	Relays  int       `json:"relays"`                    // running processes that fire it
	Error   string    `json:"error,omitempty"`           // why one of them fails to
}

// Schedules returns the schedules of the store, of running relays and of this program, by name.
func Schedules(ctx context.Context, st store.Store) ([]Schedule, error) {
	r, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	return r.schedules(ctx)
}

func (r *Report) schedules(ctx context.Context) ([]Schedule, error) {
	rows, err := schedule.Rows(ctx, r.driver)
	if err != nil {
		return nil, err
	}
	byName := map[string]Schedule{}
	for _, declared := range r.registry.Schedules() {
		byName[declared.Name] = Schedule{Name: declared.Name, Spec: declared.Spec}
	}
	running := map[[2]string]bool{} // by name and spec
	seen := map[[2]string]bool{}    // by name and process
	for _, process := range r.Processes {
		if process.Queue == nil {
			continue
		}
		for name, spec := range process.Queue.Schedules {
			s := byName[name]
			if key := [2]string{name, ProcessName(process.ID)}; !seen[key] { // a process has a row for each lane
				seen[key] = true
				s.Relays++
			}
			s.Name, s.Spec = name, spec
			s.Error = cmp.Or(s.Error, process.Queue.ScheduleErrors[name])
			byName[name] = s
			running[[2]string{name, spec}] = true
		}
	}
	for _, row := range rows {
		s := byName[row.Name]
		s.Name, s.Spec = row.Name, row.Current.Spec
		s.Last, s.Next = row.FiredFor, row.Current.Next
		switch former := row.Former; {
		case !running[[2]string{row.Name, former.Spec}]:
		case running[[2]string{row.Name, s.Spec}]:
			s.OtherSpec = former.Spec
			s.Next = clock.EarliestSet(s.Next, former.Next)
		default: // the newer release has been withdrawn
			s.Spec, s.Next = former.Spec, former.Next
		}
		if overdue := r.At.Sub(s.Next); overdue >= restartTime {
			s.Overdue = overdue.Seconds()
		}
		byName[row.Name] = s
	}
	all := slices.AppendSeq([]Schedule{}, maps.Values(byName))
	slices.SortFunc(all, func(a, b Schedule) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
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
