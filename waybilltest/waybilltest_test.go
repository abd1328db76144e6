package waybilltest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type orderPlaced struct {
	ID    int    `json:"id"`
	Email string `json:"email,omitempty"`
}

type orderShipped struct {
	ID int `json:"id"`
}

var errBusy = errors.New("busy")

// testBundle has the receivers of one test, and records their runs.
type testBundle struct {
	*testing.T
	reg *waybill.Registry
	ran []string // keys, in order
}

func setup(t *testing.T) *testBundle {
	b := &testBundle{T: t, reg: waybill.NewRegistry("shop")}
	waybill.Declare[orderPlaced](b.reg, "order.placed")
	waybill.Declare[orderShipped](b.reg, "order.shipped")
	return b
}

// on adds a receiver of orderPlaced. outcome gets the number of the attempt.
func (b *testBundle) on(key string, outcome func(attempt int) error, opts ...waybill.Options) {
	waybill.On(b.reg, key, func(ctx context.Context, _ orderPlaced) error {
		b.ran = append(b.ran, key)
		return outcome(waybill.DeliveryFrom(ctx).Attempt)
	}, opts...)
}

func succeed(int) error { return nil }

func fail(int) error { return fmt.Errorf("%w: %w", errBusy, waybill.RetryAfter(time.Millisecond)) }

func failTwice(attempt int) error {
	if attempt <= 2 {
		return fail(attempt)
	}
	return nil
}

func (b *testBundle) deliver(st store.Store, want waybilltest.Delivered) {
	b.Helper()
	if got := waybilltest.Deliver(b.T, st); got != want {
		b.Fatalf("delivered %+v, want %+v", got, want)
	}
}

// firer fires an event, on PostgreSQL in the test's transaction.
type firer func(event any)

// onBothStores runs a test on SQLite and on PostgreSQL.
func onBothStores(t *testing.T, declare func(b *testBundle), run func(b *testBundle, st store.Store, fire firer)) {
	bubble.Run(t, "SQLite", func(t *testing.T) {
		b := setup(t)
		declare(b)
		st := waybilltest.SQLite(t, b.reg)
		run(b, st, func(event any) {
			if _, err := st.FireNow(t.Context(), event); err != nil {
				t.Fatal(err)
			}
		})
	})
	bubble.Run(t, "PostgreSQL", func(t *testing.T) {
		b := setup(t)
		declare(b)
		st, tx := waybilltest.Postgres(t, newPool(t), b.reg)
		run(b, st, func(event any) {
			if _, err := st.Fire(t.Context(), tx, event); err != nil {
				t.Fatal(err)
			}
		})
	})
}

func newPool(t *testing.T) *pgxpool.Pool {
	t.Helper()
	return services.Pool(t, services.Migrated(t))
}

func TestDeliverRunsAllLanes(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.on("first", succeed)
		b.on("mail", succeed, waybill.Options{Lane: "mail"})
		b.on("search", succeed, waybill.Options{Lane: "search"})
		b.reg.AddLane("search", waybill.LaneOptions{InRelay: true})
		b.on("outbox", succeed, waybill.Options{Lane: "outbox"})
		b.reg.AddLane("outbox", waybill.LaneOptions{External: true})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 1})
		b.deliver(st, waybilltest.Delivered{Succeeded: 3})
		if want := []string{"first", "mail", "search"}; !slices.Equal(b.ran, want) {
			b.Errorf("ran %v, want %v", b.ran, want)
		}
		b.deliver(st, waybilltest.Delivered{})
	})
}

// A retry must wait for Advance, even on a slow machine.
func TestRetriesWaitForAdvance(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.on("third", failTwice)
		b.on("never", fail, waybill.Options{MaxAttempts: 2})
		b.on("wrong", func(int) error { return waybill.Permanent(errBusy) })
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 1})
		b.deliver(st, waybilltest.Delivered{Failed: 1, Retried: 2})
		time.Sleep(5 * time.Millisecond) // longer than the wait
		b.deliver(st, waybilltest.Delivered{})
		waybilltest.Advance(b.T, st, time.Millisecond)
		b.deliver(st, waybilltest.Delivered{Failed: 1, Retried: 1})
		waybilltest.Advance(b.T, st, time.Millisecond)
		b.deliver(st, waybilltest.Delivered{Succeeded: 1})
	})
}

// A deferral pauses its receiver, so the other delivery waits too.
func TestDeferralsWaitForAdvance(t *testing.T) {
	t.Parallel()
	limited := true
	onBothStores(t, func(b *testBundle) {
		b.on("sms", func(int) error {
			if limited && len(b.ran) < 2 {
				return waybill.Defer(time.Hour)
			}
			return nil
		})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 1})
		fire(orderPlaced{ID: 2})
		b.deliver(st, waybilltest.Delivered{Retried: 1})
		b.deliver(st, waybilltest.Delivered{})
		waybilltest.Advance(b.T, st, 2*time.Hour) // a deferral may last twice as long
		b.deliver(st, waybilltest.Delivered{Succeeded: 2})
	})
}

func TestLaterDueTimesWaitForAdvance(t *testing.T) {
	t.Parallel()
	const later = 72 * time.Hour
	onBothStores(t, func(b *testBundle) {
		b.on("delayed", succeed, waybill.Options{Delay: later})
		waybill.OnEach(b.reg, "remind", func(context.Context, orderPlaced) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "now", DueAt: time.Now()}, {Name: "later", DueAt: time.Now().Add(later)}}, nil
		}, func(_ context.Context, _ orderPlaced, target string) error {
			b.ran = append(b.ran, target)
			return nil
		})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 1})
		b.deliver(st, waybilltest.Delivered{Succeeded: 1})
		waybilltest.Advance(b.T, st, later-time.Hour)
		b.deliver(st, waybilltest.Delivered{})
		waybilltest.Advance(b.T, st, time.Hour)
		b.deliver(st, waybilltest.Delivered{Succeeded: 2})
		slices.Sort(b.ran)
		if want := []string{"delayed", "later", "now"}; !slices.Equal(b.ran, want) {
			b.Errorf("ran %v, want %v", b.ran, want)
		}
	})
}

// Events that a receiver fires in its transaction are delivered, unless the receiver fails.
func TestDeliverEventsOfReceivers(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		waybill.On(b.reg, "track", func(context.Context, orderShipped) error { return nil }, waybill.Options{Lane: "track"})
		shipped := func(ctx context.Context, err error) error {
			if waybill.DeliveryFrom(ctx).Attempt == 1 {
				err = errors.Join(err, errBusy)
			}
			return err
		}
		if strings.HasSuffix(b.Name(), "SQLite") {
			waybill.OnTx(b.reg, "ship", func(ctx context.Context, tx *sql.Tx, order orderPlaced) error {
				_, err := sqlite.StoreFrom(ctx).Fire(ctx, waybill.FromSQL(tx), orderShipped{ID: order.ID})
				return shipped(ctx, err)
			})
			return
		}
		waybill.OnTx(b.reg, "ship", func(ctx context.Context, tx pgx.Tx, order orderPlaced) error {
			_, err := postgres.StoreFrom(ctx).Fire(ctx, tx, orderShipped{ID: order.ID})
			return shipped(ctx, err)
		})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 7})
		b.deliver(st, waybilltest.Delivered{Retried: 1})
		if fired := waybilltest.Fired[orderShipped](b.T, st); len(fired) != 0 {
			b.Errorf("fired %v in a transaction that was rolled back", fired)
		}
		waybilltest.Advance(b.T, st, time.Hour)
		b.deliver(st, waybilltest.Delivered{Succeeded: 2})
		if fired := waybilltest.Fired[orderShipped](b.T, st); !slices.Equal(fired, []orderShipped{{ID: 7}}) {
			b.Errorf("fired %v, want order 7", fired)
		}
	})
}

// Receivers and the code under test use the same transaction.
func TestReceiversShareTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		var tx pgx.Tx
		waybill.On(b.reg, "stock", func(ctx context.Context, order orderPlaced) error {
			_, err := tx.Exec(ctx, `INSERT INTO reserved VALUES ($1)`, order.ID)
			return err
		})
		pool := newPool(t)
		var st *postgres.Store
		st, tx = waybilltest.Postgres(t, pool, b.reg)
		if _, err := tx.Exec(t.Context(), `CREATE TABLE reserved (id integer)`); err != nil {
			t.Fatal(err)
		}
		for id := range 20 {
			if _, err := st.Fire(t.Context(), tx, orderPlaced{ID: id}); err != nil {
				t.Fatal(err)
			}
		}
		b.deliver(st, waybilltest.Delivered{Succeeded: 20})
		var rows int
		if err := tx.QueryRow(t.Context(), `SELECT count(*) FROM public.reserved`).Scan(&rows); err != nil || rows != 20 {
			t.Errorf("%d rows in the application's schema, error %v, want 20", rows, err)
		}
	})
}

// Tests can share a database. They do not see each other's events, and leave no schemas.
func TestTestsShareDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		pool := newPool(t)
		t.Cleanup(func() { // runs after the cleanups of the stores
			var schemas int
			row := pool.QueryRow(context.Background(), `SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'waybill_%'`)
			if err := row.Scan(&schemas); err != nil || schemas != 0 {
				t.Errorf("%d schemas are left, error %v", schemas, err)
			}
		})
		b := setup(t)
		b.on("mail", succeed)
		first, tx := waybilltest.Postgres(t, pool, b.reg)
		second, _ := waybilltest.Postgres(t, pool, b.reg)
		if _, err := first.Fire(t.Context(), tx, orderPlaced{ID: 1}); err != nil {
			t.Fatal(err)
		}
		if fired := waybilltest.Fired[orderPlaced](t, second); len(fired) != 0 {
			t.Errorf("the second store has %v", fired)
		}
		b.deliver(second, waybilltest.Delivered{})
		b.deliver(first, waybilltest.Delivered{Succeeded: 1})
	})
}

func TestRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		var seen *waybill.Delivery
		waybill.OnEach(b.reg, "mail", func(context.Context, orderPlaced) ([]waybill.Target, error) {
			t.Error("the targets function was called")
			return nil, nil
		}, func(ctx context.Context, order orderPlaced, target string) error {
			seen = waybill.DeliveryFrom(ctx)
			if order != (orderPlaced{ID: 7, Email: "ada@example.com"}) || target != "x" {
				t.Errorf("received %+v for target %q", order, target)
			}
			if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > time.Minute {
				t.Errorf("the run ends at %s, want the end of its timeout", deadline)
			}
			return waybill.Permanent(errBusy)
		}, waybill.Options{Timeout: time.Minute, MaxAttempts: 9})
		event := waybill.Envelope{Event: &orderPlaced{ID: 7, Email: "ada@example.com"}, Headers: map[string]string{"tenant": "t1"}, CorrelationID: "c"}
		if err := waybilltest.Run(t, b.reg, "mail", event, "x"); !errors.Is(err, errBusy) || !waybill.IsPermanent(err) {
			t.Errorf("got %v, want the receiver's error", err)
		}
		got := []any{seen.Receiver, seen.Attempt, seen.MaxAttempts, seen.Event.Name, seen.Event.Version, seen.Event.Headers["tenant"], seen.Event.CorrelationID}
		if want := []any{"mail", 1, 9, "order.placed", 1, "t1", "c"}; !slices.Equal(got, want) {
			t.Errorf("delivery %v, want %v", got, want)
		}
	})
}

func TestWrongCallsEndTheTest(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.on("mail", succeed)
	waybill.OnTx(b.reg, "stock", func(context.Context, *sql.Tx, orderPlaced) error { return nil })
	st := waybilltest.SQLite(t, b.reg)
	for _, c := range []struct {
		name string
		call func(t testing.TB)
		want string
	}{
		{"an unknown receiver", func(t testing.TB) { _ = waybilltest.Run(t, b.reg, "male", orderPlaced{}) }, "no receiver has this key"},
		{"another event", func(t testing.TB) { _ = waybilltest.Run(t, b.reg, "mail", orderShipped{}) }, "not declared for event order.shipped"},
		{"an undeclared event", func(t testing.TB) { _ = waybilltest.Run(t, b.reg, "mail", 7) }, "not declared"},
		{"a target too many", func(t testing.TB) { _ = waybilltest.Run(t, b.reg, "mail", orderPlaced{}, "x") }, "got 1 targets"},
		{"a receiver with a transaction", func(t testing.TB) { _ = waybilltest.Run(t, b.reg, "stock", orderPlaced{}) }, "call Deliver"},
		{"an undeclared type", func(t testing.TB) { waybilltest.Fired[int](t, st) }, "not declared"},
		{"a step back", func(t testing.TB) { waybilltest.Advance(t, st, -1) }, "only moves forward"},
		{"another store", func(t testing.TB) { waybilltest.Deliver(t, struct{ store.Store }{st}) }, "is not from waybilltest.SQLite"},
	} {
		if message := fatalMessage(t, c.call); !strings.Contains(message, c.want) {
			t.Errorf("%s: the test ended with %q, want %q", c.name, message, c.want)
		}
	}
}

// fatalMessage returns the message with which a call ends its test.
func fatalMessage(t *testing.T, call func(t testing.TB)) string {
	t.Helper()
	inner := &fatalTest{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		call(inner)
	}()
	<-done
	return inner.message
}

// fatalTest is a test that records its fatal message.
type fatalTest struct {
	testing.TB
	message string
}

func (f *fatalTest) Fatal(args ...any) { f.Fatalf("%v", args) }

func (f *fatalTest) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestSQLiteWithHasTheProgramsOptions(t *testing.T) {
	t.Parallel()
	st := waybilltest.SQLiteWith(t, waybill.NewRegistry("shop"), sqlite.Options{Namespace: "jobs"})
	if got := st.Info().Namespace; got != "jobs" {
		t.Errorf("the namespace is %q", got)
	}
	waybilltest.Advance(t, st, time.Hour)
}
