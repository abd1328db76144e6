package missed

import (
	"context"
	"slices"
)

// CatchUp records the misses that relays would find if they started again. It needs no declarations, so it also covers
// receivers that have been removed. It advances the watches, because otherwise it would find dismissed misses again.
func (t *Table) CatchUp(ctx context.Context) error {
	watches, err := t.Watches(ctx)
	watches = slices.DeleteFunc(watches, func(w Watch) bool { return w.Kind != Missed })
	if err != nil || len(watches) == 0 {
		return err
	}
	var h horizon
	if err := h.move(ctx, t, leastChecked(watches)); err != nil {
		return err
	}
	for checked, group := range byPosition(watches) {
		if err := checkAll(ctx, t, Check{Watches: group, After: checked, Until: h.newest}); err != nil {
			return err
		}
		if checked >= h.complete {
			continue
		}
		if _, err := t.Advance(ctx, group, h.complete); err != nil {
			return err
		}
	}
	receivers, err := t.Receivers(ctx)
	receivers = slices.DeleteFunc(receivers, func(name string) bool { return name == "" })
	if err != nil || len(receivers) == 0 {
		return err
	}
	return t.Confirm(ctx, receivers)
}
