// Package memstore is a store in memory, for tests of relays and workers. It behaves as
// PostgreSQL does: a transaction is invisible until it commits, and it locks the rows
// that it changes.
//
// It has only the steps of the protocol, and simple reads that show their results. Do not add
// other features of stores, such as keys, searches or figures. Test those with package sqlitetest.
//
//	reg := waybill.NewRegistry("shop")
//	reg.Add(waybill.Receiver{Key: "mail", Event: "*", Run: run})
//	st := memstore.New(t, reg)
//	st.FireAll(ctx, waybill.Event{Name: "order.placed", Payload: []byte(`{}`)})
//
//	st.SetClock(time.Hour) // all leases have expired
//	st.Before(func(_ context.Context, method string, _ any) error {
//		if method == "Ack" {
//			return errors.New("connection refused") // no run can be recorded
//		}
//		return nil
//	})
//
// The clock is that of the process, so it also works in a bubble of testing/synctest.
package memstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store"
)

// Options are optional properties of a store.
type Options struct {
	Namespace string // defaults to "waybill"
	MaxConns  int
	// Weak names guards that the store leaves out, so that a test of the protocol can
	// show that it would notice. The names are in the calls of statement.guards.
	Weak []string
}

// Store is one process's connection to the data. It is safe for use by many goroutines.
type Store struct {
	unsupported
	*connection
	db   *database
	tx   *transaction // nil outside a transaction
	data *tables      // what its statements read and write
}

// unsupported is always nil, so methods outside the protocol panic.
type unsupported = store.Store

// connection is what a store shares with its transactions.
type connection struct {
	info store.Info

	settings      sync.Mutex
	offset        time.Duration
	before, after Hook
}

// New returns a store without events.
func New(t testing.TB, reg *waybill.Registry, opts ...Options) *Store {
	var options Options
	if len(opts) > 0 {
		options = opts[0]
	}
	db := &database{locks: map[any]*transaction{}, listeners: map[*listener]bool{}, weak: options.Weak}
	db.features = featureTables(t)
	info := store.Info{
		Registry: reg, Namespace: cmp.Or(options.Namespace, "waybill"), TxTypes: []string{TxType}, MaxConns: options.MaxConns,
	}
	return &Store{connection: &connection{info: info}, db: db, data: &db.committed}
}

// Second returns another store on the same data, as another process would have it. Its
// clock and its hooks are its own.
func (s *Store) Second(reg *waybill.Registry) *Store {
	info := s.info
	info.Registry = reg
	return &Store{connection: &connection{info: info}, db: s.db, data: &s.db.committed}
}

// Hook is called with the name of a method and its request, such as a store.ClaimRequest
// or a []store.Ack.
type Hook func(ctx context.Context, method string, request any) error

// Before sets the hook that every call begins with. If it returns an error, the call does
// nothing and returns that error. A hook that waits delays the call.
func (s *Store) Before(hook Hook) {
	s.settings.Lock()
	defer s.settings.Unlock()
	s.before = hook
}

// After sets the hook that every successful call ends with. If it returns an error, the
// call returns that in place of its answer, as if the connection had broken.
func (s *Store) After(hook Hook) {
	s.settings.Lock()
	defer s.settings.Unlock()
	s.after = hook
}

// call calls one of the hooks, if it is set.
func (c *connection) call(ctx context.Context, hook *Hook, method string, request any) error {
	c.settings.Lock()
	call := *hook
	c.settings.Unlock()
	if call != nil {
		if err := call(ctx, method, request); err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
	}
	return nil
}

// SetClock makes the store's clock differ from that of the process.
func (s *Store) SetClock(offset time.Duration) {
	s.settings.Lock()
	defer s.settings.Unlock()
	s.offset = offset
}

func (c *connection) now() time.Time {
	c.settings.Lock()
	defer c.settings.Unlock()
	return time.Now().Add(c.offset).UTC().Truncate(time.Microsecond)
}

func (s *Store) Now(ctx context.Context) (time.Time, error) {
	return do(ctx, s, "Now", nil, func(t *statement) (time.Time, error) { return t.now, nil })
}

func (s *Store) Check(ctx context.Context) error {
	return s.hooksOnly(ctx, "Check", nil)
}

func (s *Store) Info() store.Info { return s.info }

// Row is a row of table delivery.
type Row = storetest.Row

const (
	pending = "pending"
	claimed = "claimed"
)

// Rows returns the rows of table delivery, by id.
func (s *Store) Rows() []Row {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	var rows []Row
	for _, row := range s.data.deliveries.all() {
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
	return rows
}
