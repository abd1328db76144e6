package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/schedule"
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
