package incoming

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// No compiler checks the name in a row, and its producer gets no answer. So an event that no receiver matches is
// recorded in table missed, until it is replayed or dismissed. A batch without such events runs no further statement.

// findUnmatched takes the argument and the result of FireAll. It compares names, because a receiver with targets can
// rightly have no delivery.
func (b *batch) findUnmatched(events []any, ids []int64) {
	receivers := b.in.Info().Registry.Receivers("")
	for i, event := range events {
		named := &waybill.Event{Name: event.(waybill.Envelope).Event.(waybill.Event).Name}
		accepts := func(r *waybill.Receiver) bool { return r.Accepts(named) == nil }
		includes := func(s port.Subscription) bool { return stored.Includes(s.Events, named.Name) }
		if !slices.ContainsFunc(b.Subscriptions, includes) && !slices.ContainsFunc(receivers, accepts) {
			b.unmatched = append(b.unmatched, ids[i])
		}
	}
}

// recordUnmatched returns the name of each recorded event. It uses a savepoint, because a role without rights for
// table missed must still fire rows.
func (s *source) recordUnmatched(ctx context.Context, b *batch) (names []string) {
	if len(b.unmatched) == 0 {
		return nil
	}
	err := b.in.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		tables, err := port.Of(in).MissTables(ctx)
		if tables != nil {
			names, err = tables.RecordUnmatched(ctx, b.unmatched)
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		s.log.Error("incoming rows match no receiver, and the status cannot report them", "error", err)
	}
	return names
}

// logUnmatched logs at most one line in a minute.
func (s *source) logUnmatched(names []string) {
	if len(names) > 0 && time.Since(s.warnedAt) >= time.Minute {
		s.warnedAt = time.Now()
		s.log.Warn("incoming rows match no receiver: correct their name or declare a receiver, and see `bridge status`",
			"event", names[0])
	}
}
