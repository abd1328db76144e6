// Package storetest is the test suite that every [store.Store] has to pass. You only need it if you are writing a
// store. To test an application, use package [waybilltest].
//
// Call [Run] with a function that opens your store on an empty database. The suite doesn't use any SQL, and where an
// application would begin a transaction, it calls [store.Store.Transaction]. Cases that can only be set up with SQL
// belong in the tests of the individual stores.
//
// [waybilltest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest
package storetest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// Harness is an open store and what else a test needs. All functions are safe for
// use by many goroutines. t.Cleanup closes the store.
type Harness struct {
	Store store.Store
	// SetClock makes this store's clock differ from the database's by offset. All times
	// that its statements read, write and compare move with it.
	SetClock func(offset time.Duration)
	// Rows returns the rows of table delivery, by id.
	Rows func(ctx context.Context) ([]Row, error)
	// Second opens another store on the same database, as another process would do. Its
	// clock is its own. An empty namespace means that of the first store.
	Second func(t *testing.T, reg *waybill.Registry, namespace string) Harness

	// RowLocks is set if a transaction locks only the rows that it changes. It is not set
	// if others wait for the whole transaction, as in SQLite.
	RowLocks bool
	// NoNotifications is set if notifications cannot arrive, as behind some poolers.
	// Otherwise the store must send every notification, without a limit on their rate.
	NoNotifications bool
}

// Row is a row of table delivery. A zero time is NULL. Times are in UTC.
type Row struct {
	ID             int64
	EventID        int64
	Receiver       string
	Target         string
	Status         string // pending or claimed
	Attempts       int
	Starts         int
	MaxAttempts    int
	AvailableAt    time.Time
	DueAt          time.Time
	DeferredAt     time.Time
	ClaimedBy      string
	ClaimedAt      time.Time
	LeaseExpiresAt time.Time
	EnqueuedAt     time.Time
	TakenAt        time.Time
	LastError      string
	UniqueKeys     [2]string // empty is NULL
}

// Open opens the store for one test, with the receivers that the test declares.
type Open func(t *testing.T, reg *waybill.Registry) Harness

// Run runs all tests, each on a database of its own. It leaves out groups of tests by name.
func Run(t *testing.T, open Open, without ...string) {
	inTransaction := openInTransaction(open)
	for _, group := range []struct {
		name  string
		open  Open
		cases []testCase
	}{
		{"Fire", open, fireCases},
		{"Dedupe", open, dedupeCases},
		{"Unique", open, uniqueCases},
		{"Due", open, dueCases},
		{"Claim", open, claimCases},
		{"Expired", open, expiredCases},
		{"Lost", open, lostCases},
		{"Changed", open, changedCases},
		{"Release", open, releaseCases},
		{"Lane", open, laneCases},
		{"Take", open, takeCases},
		{"Lookup", open, lookupCases},
		{"Extend", open, extendCases},
		{"Ack", open, ackCases},
		{"Transaction", open, transactionCases},
		{"ClaimInTransaction", inTransaction, claimCases},
		{"ExpiredInTransaction", inTransaction, expiredCases},
		{"ReleaseInTransaction", inTransaction, releaseCases},
		{"ExtendInTransaction", inTransaction, extendCases},
		{"Cancel", open, cancelCases},
		{"CancelRun", open, cancelRunCases},
		{"Retry", open, retryCases},
		{"Replay", open, replayCases},
		{"Pause", open, pauseCases},
		{"Rename", open, renameCases},
		{"Deliveries", open, deliveriesCases},
		{"History", open, historyCases},
		{"Counts", open, countsCases},
		{"Matching", open, matchingCases},
		{"Errors", open, errorsCases},
		{"Events", open, eventsCases},
		{"FindEvents", open, findEventsCases},
		{"Prune", open, slices.Concat(pruneCases, deletionCases)},
		{"Tally", open, tallyCases},
		{"Status", open, statusCases},
		{"Processes", open, processCases},
		{"Namespace", open, namespaceCases},
		{"Listen", open, listenCases},
		{"Context", open, contextCases},
		{"Together", open, togetherCases},
		{"Races", open, raceCases},
	} {
		if slices.Contains(without, group.name) {
			continue
		}
		t.Run(group.name, func(t *testing.T) {
			for _, c := range group.cases {
				t.Run(c.name, func(t *testing.T) {
					t.Parallel()
					bubble.Case(t, func(t *testing.T) { c.run(newBundle(t, group.open)) })
				})
			}
		})
	}
}

type testCase struct {
	name string
	run  func(b *testBundle)
}
