package memstore

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// TxType is the type of the transactions, for receivers declared with waybill.OnTx.
const TxType = "*memstore.Tx"

// Tx is a transaction. Events that are fired with it are committed with it.
type Tx struct{ *Store }

// Commit and Rollback make it a waybill.Tx. Transaction ends it.
func (*Tx) Commit(context.Context) error   { return errors.ErrUnsupported }
func (*Tx) Rollback(context.Context) error { return errors.ErrUnsupported }

// callTimeout limits each call, including its wait for other transactions.
const callTimeout = 10 * time.Second

// database is what all stores on the same data share.
type database struct {
	features func() sqldb.Tables

	mu        sync.Mutex // held during each statement
	committed tables
	lastID    int64
	locks     map[any]*transaction // by the key of what is locked
	listeners map[*listener]bool
	weak      []string
}

// transaction owns locks until it ends.
type transaction struct{ ended chan struct{} }

// lockedError makes a statement wait for another transaction and begin again.
type lockedError struct{ by *transaction }

func (lockedError) Error() string { return "another transaction locks the row" }

// statement is what one method reads and changes. Its changes count once it has returned
// no error.
type statement struct {
	tables
	*Store
	now time.Time
}

// do runs a statement, which commits alone or belongs to the store's transaction.
func do[T any](ctx context.Context, s *Store, method string, request any, run func(*statement) (T, error)) (answer T, err error) {
	var none T
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.call(ctx, &s.before, method, request); err != nil {
		return none, err
	}
	for {
		if ctx.Err() != nil {
			return none, fmt.Errorf("%s: %w", method, context.Cause(ctx))
		}
		answer, err = try(ctx, s, method, run)
		var locked lockedError
		if !errors.As(err, &locked) {
			break
		}
		select {
		case <-locked.by.ended:
		case <-ctx.Done():
		}
	}
	if err == nil {
		if err = s.call(ctx, &s.after, method, request); err != nil {
			return none, err
		}
	}
	return answer, err
}

// hooksOnly runs a statement that reads and changes nothing.
func (s *Store) hooksOnly(ctx context.Context, method string, request any) error {
	_, err := do(ctx, s, method, request, func(*statement) (any, error) { return nil, nil })
	return err
}

func try[T any](ctx context.Context, s *Store, method string, run func(*statement) (T, error)) (T, error) {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	t := &statement{tables: s.data.layer(), Store: s, now: s.now()}
	answer, err := run(t)
	if err != nil {
		return answer, err
	}
	if !t.guards(method + " is one statement") {
		s.db.mu.Unlock()
		_ = s.call(ctx, &s.before, method+" writes", nil)
		s.db.mu.Lock()
	}
	s.db.apply(&t.tables)
	return answer, nil
}

func (s *Store) Transaction(ctx context.Context, txType string, f func(ctx context.Context, tx any, in store.Store) error) error {
	if txType != "" && txType != TxType {
		return fmt.Errorf("begin a transaction: its type %s is not %s", txType, TxType)
	}
	if err := s.hooksOnly(ctx, "Transaction", txType); err != nil {
		return err
	}
	in := *s
	changes := s.data.layer()
	in.data = &changes
	if s.tx == nil {
		in.tx = &transaction{ended: make(chan struct{})}
		defer s.db.unlock(in.tx)
	}
	if err := f(ctx, &Tx{&in}, &in); err != nil {
		return err
	}
	if err := s.call(context.WithoutCancel(ctx), &s.before, "Commit", nil); err != nil {
		return err
	}
	s.db.mu.Lock()
	s.db.apply(&changes)
	s.db.mu.Unlock()
	return s.call(context.WithoutCancel(ctx), &s.after, "Commit", nil)
}

// unlock ends a transaction.
func (db *database) unlock(tx *transaction) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for key, owner := range db.locks {
		if owner == tx {
			delete(db.locks, key)
		}
	}
	close(tx.ended)
}

// locked reports whether another transaction locks the row.
func (t *statement) locked(key any) bool {
	owner := t.db.locks[key]
	return owner != nil && owner != t.tx
}

// lock locks a row until the transaction ends, unless another one locks it.
func (t *statement) lock(key any) bool {
	if t.locked(key) {
		return false
	}
	if t.tx != nil {
		t.db.locks[key] = t.tx
	}
	return true
}

// wait locks a row. The statement must return its error.
func (t *statement) wait(key any) error {
	if !t.lock(key) {
		return lockedError{t.db.locks[key]}
	}
	return nil
}

// tables are the data, or changes to it.
type tables struct {
	under      *tables
	events     table[int64, waybill.Event]
	deliveries table[int64, Row]
	history    table[int64, []attempt] // by delivery, in order
	pauses     table[pauseKey, store.Pause]
	processes  table[string, store.Process]
	due        table[string, bool] // lanes to notify at the commit
}

// attempt is a row of table history.
type attempt struct {
	Row
	id      int64
	outcome string
	answer  string
	endedAt time.Time
	retried bool
}

// layer returns tables for changes to t.
func (t *tables) layer() tables {
	return tables{
		under: t, events: t.events.layer(), deliveries: t.deliveries.layer(), history: t.history.layer(),
		pauses: t.pauses.layer(), processes: t.processes.layer(),
	}
}

// apply writes changes to the tables below them, and notifies if that commits them.
func (db *database) apply(t *tables) {
	t.events.apply()
	t.deliveries.apply()
	t.history.apply()
	t.pauses.apply()
	t.processes.apply()
	for lane := range t.due.all() {
		if t.under != &db.committed {
			t.under.due.put(lane, true)
		} else {
			db.notify(lane)
		}
	}
}

// table is a map, or the changes to another one.
type table[K comparable, V any] struct {
	under *table[K, V]
	rows  map[K]*V // nil is a deleted row
}

func (t *table[K, V]) layer() table[K, V] { return table[K, V]{under: t} }

func (t *table[K, V]) get(key K) (value V, ok bool) {
	if row, changed := t.rows[key]; changed {
		if row != nil {
			value = *row
		}
		return value, row != nil
	}
	if t.under == nil {
		return value, false
	}
	return t.under.get(key)
}

func (t *table[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for key, row := range t.rows {
			if row != nil && !yield(key, *row) {
				return
			}
		}
		if t.under == nil {
			return
		}
		for key, value := range t.under.all() {
			if _, changed := t.rows[key]; !changed && !yield(key, value) {
				return
			}
		}
	}
}

func (t *table[K, V]) put(key K, value V) { t.set(key, &value) }
func (t *table[K, V]) delete(key K)       { t.set(key, nil) }

func (t *table[K, V]) set(key K, row *V) {
	if t.rows == nil {
		t.rows = map[K]*V{}
	}
	t.rows[key] = row
}

func (t *table[K, V]) apply() {
	for key, row := range t.rows {
		if row == nil && t.under.under == nil {
			delete(t.under.rows, key)
		} else {
			t.under.set(key, row)
		}
	}
}
