package read

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// An Outbox has one receiver for all its task types or routing keys, which we call routes here. So the tallies hide a
// dead route behind the healthy ones. Only events have the route, and no index covers it, so the status compares a page
// of failing deliveries with two pages of successes: the newest, and those that were recorded alongside the failing ones.

// DeadRoute is a route whose last deliveries are all failing, and that hasn't had a success for GraceTime.
type DeadRoute struct {
	Name  string // as the subject of a sentence
	Since time.Time
	Error string
}

// readDeadRoute only examines the routes with the most failing deliveries, and stops at the first dead one.
func (s *State) readDeadRoute(ctx context.Context, st store.Store, r *Receiver) error {
	const inARow, mostRoutes = 3, 3
	if !stored.OfOutbox(r.Key) || r.Failing() < inARow || !s.Owes(r, GraceTime) {
		return nil
	}
	filter := store.Filter{Receiver: r.Key, Status: waybill.Pending, State: stored.Retrying}
	if r.Retrying > PageSize { // the page would only have new ones
		filter.DueBefore = s.At.Add(-GraceTime)
	}
	failing, _, err := pageByRoute(ctx, st, filter)
	if err != nil {
		return err
	}
	newest, _, err := pageByRoute(ctx, st, store.Filter{Receiver: r.Key, Status: waybill.Succeeded})
	if err != nil {
		return err
	}
	routes := Where(slices.Sorted(maps.Keys(failing)), func(route string) bool {
		rows := Where(failing[route], func(d store.Delivery) bool { return d.Attempts > 0 && !r.IsPausedKey(d.Target) })
		failing[route] = rows
		return len(rows) >= inARow && !slices.ContainsFunc(newest[route], func(d store.Delivery) bool {
			return d.ID > rows[inARow-1].ID || !s.IsOlder(d.SettledAt, GraceTime)
		})
	})
	slices.SortStableFunc(routes, func(a, b string) int { return len(failing[b]) - len(failing[a]) })
	for _, route := range routes[:min(len(routes), mostRoutes)] {
		rows := failing[route]
		beside, unread, err := pageByRoute(ctx, st, store.Filter{Receiver: r.Key, Status: waybill.Succeeded, Before: rows[0].ID})
		if err != nil {
			return err
		}
		if first := rows[inARow-1].ID; unread > first || (len(beside[route]) > 0 && beside[route][0].ID > first) {
			continue
		}
		attempts, err := st.History(ctx, store.HistoryFilter{Delivery: rows[len(rows)-1].ID})
		if err != nil {
			return err
		}
		if n := len(attempts); n > 0 && !WasDeferred(attempts[0]) && s.IsOlder(attempts[n-1].EndedAt, GraceTime) {
			r.DeadRoute = &DeadRoute{route, attempts[n-1].EndedAt, attempts[0].Error}
			break
		}
	}
	return nil
}

// pageByRoute returns the newest deliveries that match, newest first. Others can exist below the id unread.
func pageByRoute(
	ctx context.Context, st store.Store, filter store.Filter,
) (byRoute map[string][]store.Delivery, unread int64, err error) {
	filter.Limit = PageSize
	rows, err := st.Deliveries(ctx, filter)
	if err == nil {
		err = ShowOutboxFields(ctx, st, rows)
	}
	if len(rows) == PageSize {
		unread = rows[PageSize-1].ID
	}
	byRoute = map[string][]store.Delivery{}
	for _, d := range rows {
		route := fmt.Sprintf("messages to exchange %q with key %q", d.Exchange, d.RoutingKey)
		if d.AsynqQueue != "" {
			route = fmt.Sprintf("tasks of type %q in queue %s", d.TaskType, d.AsynqQueue)
		}
		byRoute[route] = append(byRoute[route], d)
	}
	return byRoute, unread, err
}
