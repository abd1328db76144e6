//go:build system || soak

package e2e

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

const (
	producers   = 4
	bankBacklog = 10_000 // producers wait while more is owed, so that they fire during the faults
)

// commit is a committed event. Its place is the order of the commits among those of its account.
type commit struct {
	id    int64
	event any
	place int
}

func (b *bankBundle) transaction(ctx context.Context, f func(context.Context, *sql.Tx, store.Store) error) error {
	return b.st.Transaction(ctx, "*sql.Tx", func(ctx context.Context, tx any, in store.Store) error { return f(ctx, tx.(*sql.Tx), in) })
}

func (b *bankBundle) createCounters(ctx context.Context) error {
	rows := make([]string, b.keys)
	for i := range rows {
		rows[i] = fmt.Sprintf("('%d', 0)", i)
	}
	return b.transaction(ctx, func(ctx context.Context, tx *sql.Tx, _ store.Store) error {
		_, err := tx.ExecContext(ctx, `CREATE TABLE commits (account text PRIMARY KEY, n integer NOT NULL)`)
		if err == nil {
			_, err = tx.ExecContext(ctx, `INSERT INTO commits VALUES `+strings.Join(rows, ","))
		}
		return err
	})
}

// produce fires the load in concurrent transactions.
func (b *bankBundle) produce(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for range producers {
		group.Go(func() (err error) {
			for err == nil && b.fired.Load() < int64(b.deliveries) {
				if b.owed.Load() > bankBacklog {
					time.Sleep(operatorGap)
					err = ctx.Err()
					continue
				}
				err = b.book(ctx)
			}
			return err
		})
	}
	group.Go(func() error { return b.requestStatements(ctx) })
	return group.Wait()
}

// requestStatements keeps pace with the bookings. One account has most requests, so that the limits
// per key matter.
func (b *bankBundle) requestStatements(ctx context.Context) error {
	const together = 50
	for n := 0; n < b.statements; n += together {
		for ctx.Err() == nil && b.fired.Load() < int64(n*b.deliveries/b.statements) {
			time.Sleep(operatorGap)
		}
		events := make([]any, together)
		for i := range events {
			events[i] = requested{strconv.Itoa(max(0, rand.IntN(10)-5))}
		}
		ids, err := b.st.FireAll(ctx, events...)
		if err != nil {
			return err
		}
		b.remember(ids, events, nil)
	}
	return nil
}

var errRollback = errors.New("the application rolls back")

// book fires for several accounts at once, or for one account in several calls. Half of the accounts
// get their last event during the test, because a later event would move a stranded key again.
func (b *bankBundle) book(ctx context.Context) error {
	closed := min(int(b.fired.Load()), b.deliveries) * b.keys / b.deliveries / 2
	oneAccount := rand.IntN(4) == 0
	events, accounts := make([]any, 1+rand.IntN(b.batch)), []string{}
	if oneAccount {
		events = events[:min(len(events), 3)]
	}
	for i := range events {
		if i > 0 && oneAccount { // calls that lock further keys could deadlock
			events[i] = events[0]
			continue
		}
		account := strconv.Itoa(closed + rand.IntN(b.keys-closed))
		if accounts, events[i] = append(accounts, account), (deposited{account}); rand.IntN(4) == 0 {
			events[i] = withdrawn{account}
		}
	}
	var ids []int64
	var places map[string]int
	err := b.transaction(ctx, func(ctx context.Context, tx *sql.Tx, in store.Store) (err error) {
		if oneAccount {
			ids = make([]int64, len(events))
			for i := 0; i < len(events) && err == nil; i++ {
				ids[i], err = b.st.Fire(ctx, waybill.FromSQL(tx), events[i])
			}
		} else {
			ids, err = in.FireAll(ctx, events...)
		}
		if err != nil {
			return err
		}
		time.Sleep(rand.N(3 * time.Millisecond)) // the application's own work
		if places, err = countCommit(ctx, tx, accounts); err == nil && rand.IntN(10) == 0 {
			return errRollback
		}
		return err
	})
	switch {
	case errors.Is(err, errRollback):
		b.tally("rollbacks", 1)
	case err != nil:
		return fmt.Errorf("book: %w", err)
	default:
		b.remember(ids, events, places)
	}
	return nil
}

// countCommit is the last statement of a transaction, and locks its rows until the commit. So it finds
// the order of the commits without Waybill's ids, and does not put the calls of Fire in that order.
func countCommit(ctx context.Context, tx *sql.Tx, accounts []string) (map[string]int, error) {
	rows, err := tx.QueryContext(ctx, `UPDATE commits SET n = n + 1 WHERE account IN ('`+strings.Join(accounts, "','")+`') RETURNING account, n`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	places := map[string]int{}
	for rows.Next() {
		var account string
		var n int
		if err := rows.Scan(&account, &n); err != nil {
			return nil, err
		}
		places[account] = n
	}
	return places, rows.Err()
}

func (b *bankBundle) remember(ids []int64, events []any, places map[string]int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, event := range events {
		keys := keysOf(event)
		b.commits = append(b.commits, commit{ids[i], event, places[keys[0].key]})
		if places != nil {
			b.fired.Add(int64(len(keys) - 1)) // the cache's delivery can be replaced
		}
	}
}

// keysOf returns a key for each delivery of an event.
func keysOf(event any) []keyOf {
	switch e := event.(type) {
	case deposited:
		return []keyOf{{"ledger", e.Account}, {"cache", e.Account}}
	case withdrawn:
		return []keyOf{{"ledger", e.Account}, {"feed", e.Account}, {"cache", e.Account}}
	}
	account := event.(requested).Account
	return []keyOf{{"export", account}, {"mail", account}}
}

// committed returns the events of each key. Those of one transaction keep their order.
func (b *bankBundle) committed() map[keyOf][]int64 {
	slices.SortStableFunc(b.commits, func(x, y commit) int { return cmp.Compare(x.place, y.place) })
	events := map[keyOf][]int64{}
	for _, c := range b.commits {
		for _, key := range keysOf(c.event) {
			events[key] = append(events[key], c.id)
		}
	}
	return events
}
