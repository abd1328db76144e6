package read

import (
	"cmp"
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/feature/removal"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/store"
)

// countedGroups limits how many groups Unmatched counts, because a producer can put an id into each name.
const countedGroups = 100

// Unreceived is what is known about the events that didn't reach a receiver.
type Unreceived struct {
	Open      []unmatched.Open // the oldest first
	Uncounted int              // further groups
	Known     *subscription.Subscribers
}

// UnreceivedOf reads the unmatched events, and those that one receiver has missed.
func UnreceivedOf(ctx context.Context, st store.Store) (u Unreceived, err error) {
	table := unmatched.In(st.Tables())
	if u.Known, err = subscription.Read(ctx, st.Tables().Searching()); err != nil {
		return Unreceived{Known: subscription.None}, err
	}
	groups, err := table.Reported(ctx)
	// Marks come last, so that a flood of names can't hide the work of a removed receiver.
	slices.SortStableFunc(groups, func(a, b unmatched.Group) int { return cmp.Compare(b.Cause, a.Cause) })
	for i, g := range groups {
		if len(u.Open) >= countedGroups && g.Cause == unmatched.NoReceiver {
			u.Uncounted = len(groups) - i
			break
		}
		open, err := table.Count(ctx, g, u.NamesOf(g))
		if err != nil {
			return u, err
		}
		if open.Events > 0 && (g.Cause != unmatched.NoReceiver || !u.Known.Records.AllowsUnmatched(g.Name, g.Service)) {
			u.Open = append(u.Open, open)
		}
	}
	return u, err
}

// NamesOf returns all names of a group's receiver.
func (u Unreceived) NamesOf(g unmatched.Group) []string {
	return removal.Names(u.Known.Records, g.Receiver)
}
