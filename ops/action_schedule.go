package ops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/cronspec"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// RunSchedule asks for one further event of a schedule, also of a paused one. Only a relay has the schedule's function,
// so it fires the event, at its next poll. The regular times stay as they are. The request is refused if no running
// relay can fire it. While it waits, another one changes nothing.
func RunSchedule(ctx context.Context, st store.Store, name string, action Action) (Effect, error) {
	return changeSchedule(ctx, st, "run", name, action, func(c *scheduleChange) (Effect, error) {
		old := c.oldRelaysOfSchedule(name)
		switch s := c.schedule; {
		case s.Relays == 0:
			return Effect{}, errors.New("no running relay declares it: start one with the schedule")
		case s.Relays == len(old):
			return Effect{}, fmt.Errorf("relays of an older release cannot run it on request: upgrade %s", names(old))
		case c.row.Version == 0:
			return Effect{}, errors.New("no relay has started it yet: try again, and see `bridge schedules`")
		case s.Run.waits():
			return action.noEffect(fmt.Sprintf("a run of %s is already requested, by %s at %s",
				c.subject(), Brief(s.Run.By), c.utc(s.Run.At))), nil
		}
		c.kind, c.order = stored.ScheduleRun, port.Order{By: action.By, Reason: action.Reason, Since: c.At}
		effect := action.effect("a run of "+c.subject(), "requested: a relay fires it at its next poll")
		if c.schedule.Error != "" {
			effect.Warnings = []string{"the schedule has an error: " + Brief(c.schedule.Error)}
		}
		return effect, nil
	})
}

// PauseSchedule makes relays skip the times of a schedule, and replaces an earlier pause. A length of 0 has no end.
// The skipped times never fire, also not after the pause.
func PauseSchedule(
	ctx context.Context, st store.Store, name string, length time.Duration, action Action,
) (Effect, error) {
	return changeSchedule(ctx, st, "pause", name, action, func(c *scheduleChange) (Effect, error) {
		c.kind = stored.SchedulePause
		c.order = port.Order{By: action.By, Reason: action.Reason, Since: c.At, Until: c.endAfter(length)}
		if earlier := c.schedule.Pause; earlier != nil {
			c.order.Since = earlier.Since
		}
		effect := action.effect(c.subject(), "paused "+c.untilText(c.order.Until))
		if old := c.oldRelaysOfSchedule(name); len(old) > 0 {
			effect.Text += ", but " + ignoredText(old)
		} else {
			effect.Text += ", which skips its times"
		}
		return effect, action.checkPause(length)
	})
}

// ResumeSchedule ends the pause of a schedule. Its next time fires, and none from before.
func ResumeSchedule(ctx context.Context, st store.Store, name string, action Action) (Effect, error) {
	return changeSchedule(ctx, st, "resume", name, action, func(c *scheduleChange) (Effect, error) {
		if c.schedule.Pause == nil {
			return action.noEffect(c.subject() + " was not paused"), nil
		}
		c.kind, c.order = stored.SchedulePause, c.row.Pause
		c.order.Until = c.At
		effect := action.effect(c.subject(), "resumed")
		if spec, err := cronspec.Parse(c.schedule.Spec); err == nil {
			effect.Text += ", with its next time at " + c.utc(spec.Next(c.At))
		}
		return effect, nil
	})
}

// RemoveSchedule forgets a former schedule, with its last time and its pause. It refuses one that this program or a
// running relay declares, because that would write it again.
func RemoveSchedule(ctx context.Context, st store.Store, name string, action Action) (Effect, error) {
	return changeSchedule(ctx, st, "remove", name, action, func(c *scheduleChange) (Effect, error) {
		const remedy = ": remove it from the declarations first, or pause it"
		switch s := c.schedule; {
		case s.Relays > 0:
			return Effect{}, errors.New(words.Count(s.Relays, "running relay declares", "running relays declare") +
				" it" + remedy)
		case s.Declared:
			return Effect{}, errors.New("this program declares it" + remedy)
		}
		c.remove = true
		return action.effect(c.subject(), "removed"), nil
	})
}

// scheduleChange is one try to change a schedule.
type scheduleChange struct {
	*Report
	row      port.ScheduleRow
	schedule Schedule

	// These say what to write.
	kind   stored.Order
	order  port.Order
	remove bool
}

func (c *scheduleChange) subject() string { return "schedule " + c.row.Name }

// maxScheduleTries limits how often a change is decided again, because a relay has fired in between.
const maxScheduleTries = 10

// changeSchedule lets decide fill in a change, and writes it if the effect says so.
func changeSchedule(
	ctx context.Context, st store.Store, verb, name string, action Action, decide func(*scheduleChange) (Effect, error),
) (effect Effect, err error) {
	defer wrapError(&err, fmt.Sprintf("%s schedule %.255q", verb, name))
	for range maxScheduleTries {
		c, err := readSchedule(ctx, st, name)
		if err != nil {
			return Effect{}, err
		}
		if effect, err = decide(c); err != nil {
			return Effect{}, err
		}
		if !effect.Changed || action.DryRun {
			return effect, nil
		}
		err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (*recorded, error) {
			filter := struct {
				Schedule string    `json:"schedule"`
				Until    time.Time `json:"until,omitzero"`
			}{name, c.order.Until}
			return &recorded{Action: verb + "_schedule", Filter: filter}, c.write(ctx, port.Of(in))
		})
		switch {
		case err == nil:
			return effect, nil
		case !errors.Is(err, schedule.ErrRaces):
			return Effect{}, err
		}
	}
	return Effect{}, schedule.ErrRaces
}

func readSchedule(ctx context.Context, st store.Store, name string) (*scheduleChange, error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	rows, err := now.scheduleRows(ctx)
	if err != nil {
		return nil, err
	}
	row, known := rows[name]
	if !known {
		text := "there are no schedules: start a relay that declares it"
		if len(rows) > 0 {
			text = "there is no such schedule: use one of " + strings.Join(slices.Sorted(maps.Keys(rows)), ", ")
		}
		return nil, &NotFoundError{text}
	}
	return &scheduleChange{Report: now, row: row, schedule: now.schedule(row)}, nil
}

// write first gives the row its next version. So a relay that has read it before cannot fire, and of two operators
// only one succeeds.
func (c *scheduleChange) write(ctx context.Context, table port.Port) error {
	if c.row.Version != 0 {
		written, err := table.WriteSchedule(ctx, c.row)
		if err != nil {
			return err
		}
		if !written {
			return schedule.ErrRaces
		}
	}
	if c.remove {
		return table.DeleteSchedule(ctx, c.row.Name)
	}
	return table.WriteOrder(ctx, c.row.Name, c.kind, c.order)
}
