package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/cronspec"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// Schedule is the state of a schedule.
type Schedule struct {
	Name string `json:"name"`
	Spec string `json:"spec"`
	// OtherSpec is set while running relays declare two specs. The times of both fire.
	OtherSpec string    `json:"other_spec,omitempty"`
	Last      time.Time `json:"last,omitzero"` // the latest time that has fired
	// Next is the first time that has not fired. It is zero until a relay has started the schedule, and
	// during a pause without an end.
	Next    time.Time `json:"next,omitzero"`
	Overdue float64   `json:"overdue_seconds,omitempty"` // since Next or a waiting Run, from 30 seconds on
	Relays  int       `json:"relays"`                    // running processes that fire it
	Error   string    `json:"error,omitempty"`           // why one of them fails to

	// State is active, paused, failing or undeclared. Failing means the problem schedule_failing.
	State    string         `json:"state"`
	Declared bool           `json:"declared"` // by this program or by a running relay
	Pause    *SchedulePause `json:"pause,omitempty"`
	Run      *ScheduleRun   `json:"run,omitempty"` // the last one that an operator has requested
}

// SchedulePause is an operator's pause of a schedule. Its times are skipped.
type SchedulePause struct {
	By     string    `json:"by"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until,omitzero"` // zero: until it is resumed
	// IgnoredBy are the running relays of an older release. The pause does not hold while there is one.
	IgnoredBy []string `json:"ignored_by,omitempty"`
	Text      string   `json:"text"` // all this as one sentence
	Fix       string   `json:"fix"`  // the command that ends it
}

// ScheduleRun is an operator's request to run a schedule once.
type ScheduleRun struct {
	By      string    `json:"by"`
	Reason  string    `json:"reason,omitempty"`
	At      time.Time `json:"at"`                // of the request; the schedule's function gets this time
	DoneAt  time.Time `json:"done_at,omitzero"`  // zero while it waits for a relay
	Omitted string    `json:"omitted,omitempty"` // why no event was fired
}

func (run *ScheduleRun) waits() bool { return run != nil && run.DoneAt.IsZero() }

// Schedules returns the schedules of the store, of running relays and of this program, by name.
func Schedules(ctx context.Context, st store.Store) ([]Schedule, error) {
	r, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	return r.schedules(ctx)
}

func (r *Report) schedules(ctx context.Context) ([]Schedule, error) {
	rows, err := r.scheduleRows(ctx)
	if err != nil {
		return nil, err
	}
	all := []Schedule{}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		all = append(all, r.schedule(rows[name]))
	}
	return all, nil
}

// scheduleRows returns the rows by name. It adds an empty one for each declared schedule that has none.
func (r *Report) scheduleRows(ctx context.Context) (map[string]port.ScheduleRow, error) {
	rows, err := schedule.Rows(ctx, r.driver)
	if err != nil {
		return nil, err
	}
	byName := map[string]port.ScheduleRow{}
	for _, declared := range r.registry.Schedules() {
		byName[declared.Name] = port.ScheduleRow{Name: declared.Name}
	}
	for _, process := range r.Processes {
		if process.Queue == nil {
			continue
		}
		for name := range process.Queue.Schedules {
			byName[name] = port.ScheduleRow{Name: name}
		}
	}
	for _, row := range rows {
		byName[row.Name] = row
	}
	return byName, nil
}

// schedule combines the row of a schedule with its declarations.
func (r *Report) schedule(row port.ScheduleRow) Schedule {
	s, running := r.declaredSchedule(row.Name)
	if row.Version != 0 {
		s.Spec, s.Last, s.Next = row.Current.Spec, row.FiredFor, row.Current.Next
		switch former := row.Former; {
		case !running[former.Spec]:
		case running[s.Spec]:
			s.OtherSpec = former.Spec
			s.Next = clock.EarliestSet(s.Next, former.Next)
		default: // the newer release has been withdrawn
			s.Spec, s.Next = former.Spec, former.Next
		}
	}
	r.addOrders(&s, row)
	if due := s.dueSince(); !due.IsZero() && r.At.Sub(due) >= restartTime && s.Pause == nil {
		s.Overdue = r.At.Sub(due).Seconds()
	}
	switch {
	case s.Pause != nil && len(s.Pause.IgnoredBy) == 0:
		s.State = "paused"
	case r.whyFailing(s) != "" || s.hasNoEffect():
		s.State = "failing"
	case !s.Declared:
		s.State = "undeclared"
	default:
		s.State = "active"
	}
	return s
}

// declaredSchedule returns what this program and the running relays say about a schedule, and the specs of the relays.
func (r *Report) declaredSchedule(name string) (s Schedule, running map[string]bool) {
	s.Name = name
	for _, declared := range r.registry.Schedules() {
		if declared.Name == name {
			s.Spec, s.Declared = declared.Spec, true
		}
	}
	running = map[string]bool{}
	var relays []string
	for _, process := range r.Processes {
		if process.Queue == nil || process.Queue.Schedules[name] == "" {
			continue
		}
		s.Spec, s.Declared = process.Queue.Schedules[name], true
		s.Error = cmp.Or(s.Error, process.Queue.ScheduleErrors[name])
		running[s.Spec] = true
		relays = append(relays, ProcessName(process.ID))
	}
	s.Relays = len(sortedSet(relays)) // a process has a row for each lane
	return s, running
}

// oldRelaysOfSchedule returns the running relays that fire a schedule, and ignore its pauses and requests.
func (r *Report) oldRelaysOfSchedule(name string) []string {
	var old []string
	for _, process := range r.Processes {
		if process.Queue != nil && process.Queue.Schedules[name] != "" && !obeysPauses(process) {
			old = append(old, ProcessName(process.ID))
		}
	}
	return sortedSet(old)
}

// addOrders adds what operators have ordered, and moves Next behind a pause.
func (r *Report) addOrders(s *Schedule, row port.ScheduleRow) {
	if run := row.Run; !run.Since.IsZero() {
		s.Run = &ScheduleRun{By: run.By, Reason: run.Reason, At: run.Since, DoneAt: run.Until, Omitted: run.Omitted}
	}
	pause := row.Pause
	oldRelays := r.oldRelaysOfSchedule(s.Name)
	if pause.EndsAfter(r.At) {
		described := flow.Pause{By: pause.By, Reason: pause.Reason, Since: pause.Since, Until: pause.Until}
		s.Pause = &SchedulePause{
			By: pause.By, Reason: pause.Reason, Since: pause.Since, Until: pause.Until, IgnoredBy: oldRelays,
			Text: r.pauseText("schedule "+s.Name, described, oldRelays), Fix: command.ResumeSchedule(s.Name),
		}
	}
	switch spec, err := cronspec.Parse(s.Spec); {
	case len(oldRelays) > 0 || s.Next.IsZero() || err != nil:
	case pause.IsOpen():
		s.Next = time.Time{}
	case !pause.Until.Before(s.Next):
		s.Next = spec.Next(pause.Until)
	}
}
