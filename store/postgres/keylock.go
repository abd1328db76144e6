package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
)

// A transaction that fires an ordered key locks it until its end, so the key's ids are in the order of
// the commits. Each call locks its keys sorted as text, because a program can sort its calls in the
// same way. The lock is the row of the key's hash, without the receiver. Earlier releases lock that
// row, so any other lock would lose the order beside them.

const (
	// keysPerLock limits a statement, because each has the time of one call.
	keysPerLock = 10_000
	keysShown   = 10
)

// orderedKeys is a set. The zero value is ready to use.
type orderedKeys map[string]bool

// add adds the ordered keys of an event.
func (k *orderedKeys) add(reg *waybill.Registry, plan *waybill.Plan) {
	for _, d := range plan.Deliveries {
		if d.Target == "" || !flow.Declared(reg.Receiver(d.Receiver)).Ordered {
			continue
		}
		if *k == nil {
			*k = orderedKeys{}
		}
		(*k)[d.Target] = true
	}
}

func (k orderedKeys) sorted() []string { return slices.Sorted(maps.Keys(k)) }

func (o *operations) LockKeys(ctx context.Context, events func(each func(event any) error) error) error {
	isOrdered := func(r *waybill.Receiver) bool { return flow.Declared(r).Ordered }
	if o.tx == nil || !slices.ContainsFunc(o.registry.Receivers(""), isOrdered) {
		return nil
	}
	if tx, ok := o.tx.handle.(pgx.Tx); ok {
		ctx = waybill.WithTx(ctx, tx)
	}
	var keys orderedKeys
	err := events(func(event any) error {
		plan, err := o.registry.Plan(ctx, event)
		if err == nil {
			keys.add(o.registry, plan)
		}
		return err
	})
	if err != nil {
		return err
	}
	return o.lockKeys(ctx, firingSession{o}, keys)
}

func (o *operations) lockKeys(ctx context.Context, s session, keys orderedKeys) error {
	for part := range slices.Chunk(keys.sorted(), keysPerLock) {
		if err := s.send(ctx, []statement{exec(o.sql(lockKeysSQL), lockedRows(part))}); err != nil {
			return fmt.Errorf("lock the ordered keys: %w", withKeys(o.withFormatAdvice(err), part))
		}
	}
	return nil
}

func lockedRows(keys []string) []time.Time {
	return column(keys, func(key string) time.Time { return stored.KeyOf(key).Time() })
}

// lockKeysSQL locks rows without changing them. So it leaves no dead rows, and transactions of
// different keys do not conflict at any isolation level. Advisory locks would exhaust the server's
// shared memory. Two keys can have the same row.
const lockKeysSQL = `
INSERT INTO waybill.flow_lock (held_at)
SELECT held_at FROM unnest($1::timestamptz[]) WITH ORDINALITY AS k (held_at, n) GROUP BY held_at ORDER BY min(n)
    ON CONFLICT (held_at) DO UPDATE SET held_at = excluded.held_at WHERE false`

// withKeys adds a statement's ordered keys to an error that their locks can cause. The server does
// not report for which row it has waited.
func withKeys(err error, keys []string) error {
	if len(keys) == 0 {
		return err
	}
	switch code, which := sqlState(err), describeKeys(keys); {
	case code == "40P01":
		return fmt.Errorf("%w: the call locks %s: fire keys sorted as text, or all in one FireAll", err, which)
	case code == "40001":
		return fmt.Errorf("%w: another transaction may have fired %s: repeat the transaction, or use READ COMMITTED", err, which)
	case code == "55P03", code == "57014", errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fmt.Errorf("%w: an open transaction may have fired %s, for any receiver: end it first", err, which)
	}
	return err
}

func describeKeys(keys []string) string {
	shown := column(keys[:min(len(keys), keysShown)], func(key string) string { return fmt.Sprintf("%.100q", key) })
	if len(keys) == 1 {
		return "the ordered key " + shown[0]
	}
	if more := len(keys) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}
	return "the ordered keys " + strings.Join(shown, ", ")
}
