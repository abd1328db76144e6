package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

// sqlDrivers are the drivers of database/sql that are tested.
var sqlDrivers = map[string]func(config *pgx.ConnConfig) (driver.Connector, error){
	"pq": func(config *pgx.ConnConfig) (driver.Connector, error) {
		connector, err := pq.NewConnector(config.ConnString())
		if err == nil {
			connector.Dialer(pqDialer(config.DialFunc))
		}
		return connector, err
	},
	"stdlib": func(config *pgx.ConnConfig) (driver.Connector, error) { return stdlib.GetConnector(*config), nil },
}

// pqDialer lets lib/pq connect in a bubble.
type pqDialer pgconn.DialFunc

func (d pqDialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

func (d pqDialer) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return d.Dial(network, address)
}

func (b *testBundle) openSQL(driver string) *sql.DB {
	b.Helper()
	address, err := url.Parse(b.pool.Config().ConnString())
	if err != nil {
		b.Fatal(err)
	}
	query := address.Query()
	query.Set("TimeZone", "Asia/Kathmandu") // must make no difference
	address.RawQuery = query.Encode()
	connector, err := sqlDrivers[driver](services.PoolConfig(b, address.String()).ConnConfig)
	if err != nil {
		b.Fatal(err)
	}
	db := sql.OpenDB(connector)
	b.Cleanup(func() { db.Close() })
	return db
}

// callersTx is a transaction of the caller, of one kind.
type callersTx struct {
	waybill.Tx
	exec     func(text string) error
	commit   func() error
	rollback func() error
}

// inEachTx runs a test for each kind of transaction.
func inEachTx(t *testing.T, test func(t *testing.T, b *testBundle, begin func() callersTx)) {
	bubble.Run(t, "pgx", func(t *testing.T) {
		b := setup(t, 4)
		test(t, b, func() callersTx {
			tx, err := b.pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { tx.Rollback(context.Background()) })
			return callersTx{
				Tx:       tx,
				exec:     func(text string) error { _, err := tx.Exec(t.Context(), text); return err },
				commit:   func() error { return tx.Commit(t.Context()) },
				rollback: func() error { return tx.Rollback(t.Context()) },
			}
		})
	})
	for name := range sqlDrivers {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, 4)
			db := b.openSQL(name)
			test(t, b, func() callersTx {
				tx, err := db.BeginTx(t.Context(), nil)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { tx.Rollback() })
				return callersTx{
					Tx:     waybill.FromSQL(tx),
					exec:   func(text string) error { _, err := tx.ExecContext(t.Context(), text); return err },
					commit: tx.Commit, rollback: tx.Rollback,
				}
			})
		})
	}
}

func TestFireInTheCallersTransaction(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		owed := func() int { return count(t, b.pool, "SELECT count(*) FROM waybill.delivery") }
		for _, c := range []struct {
			end  func(callersTx) error
			want int
		}{
			{func(tx callersTx) error { return tx.rollback() }, 0},
			{func(tx callersTx) error { return tx.commit() }, 2},
		} {
			tx := begin()
			if _, err := b.store.Fire(t.Context(), tx.Tx, orderPlaced{1}); err != nil {
				t.Fatal(err)
			}
			if n := owed(); n != 0 {
				t.Errorf("%d rows are visible before the transaction ends", n)
			}
			if err := c.end(tx); err != nil {
				t.Fatal(err)
			}
			if n := owed(); n != c.want {
				t.Errorf("%d rows after the transaction, want %d", n, c.want)
			}
		}
	})
}

func TestFireKeepsWhatItIsGiven(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		const payload = `{ "ID": 1,  "text": "\u00e9 \\ \" {é}" }`
		fired := waybill.Envelope{
			Event:     waybill.Event{Name: "order.placed", Payload: []byte(payload), Headers: map[string]string{"a": `"{,}\`}},
			DedupeKey: `k"1\,{}`, CorrelationID: "c{1},", Keep: time.Hour,
			OccurredAt: time.Date(2026, 3, 29, 1, 59, 59, 123457000, time.UTC),
		}
		tx := begin()
		first, err := b.store.Fire(t.Context(), tx.Tx, fired)
		if err != nil {
			t.Fatal(err)
		}
		// A duplicate writes nothing, and the transaction can go on.
		if id, err := b.store.Fire(t.Context(), tx.Tx, fired); id != first || !errors.Is(err, waybill.ErrDuplicate) {
			t.Errorf("a duplicate of event %d returned %d, %v", first, id, err)
		}
		if err := errors.Join(tx.exec("SELECT 1"), tx.commit()); err != nil {
			t.Fatal(err)
		}
		d := b.take(b.claim(10, "mail")...)[0]
		if string(d.Event.Payload) != payload || d.Event.Headers["a"] != `"{,}\` || d.Event.CorrelationID != "c{1}," ||
			!d.Event.OccurredAt.Equal(fired.OccurredAt) {
			t.Errorf("got %+v", d.Event)
		}
		const stored = `SELECT count(*) FROM waybill.event WHERE dedupe_key = 'k"1\,{}' AND keep_seconds = 3600`
		if n := count(t, b.pool, stored); n != 1 {
			t.Errorf("%d events with the key, want 1", n)
		}
	})
}

// unknownTx hides what it wraps, as a library that records statements may do.
type unknownTx struct{ tx *sql.Tx }

func (u unknownTx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return u.tx.ExecContext(ctx, query, args...)
}

func (u unknownTx) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return u.tx.QueryContext(ctx, query, args...)
}

func TestFireNeedsATransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		db := b.openSQL("pq")
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for name, tx := range map[string]waybill.Tx{
			"a pool": waybill.FromSQL(db), "a connection": waybill.FromSQL(conn),
			"a struct with a pool": waybill.FromSQL(struct{ *sql.DB }{db}),
			"a nil transaction":    waybill.FromSQL((*sql.Tx)(nil)), "nothing": waybill.FromSQL(nil), "nil": nil,
		} {
			if id, err := b.store.Fire(t.Context(), tx, orderPlaced{1}); err == nil || id != 0 {
				t.Errorf("%s: fired event %d", name, id)
			}
		}
		tx, err := db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		for name, tx := range map[string]waybill.Tx{
			"a struct with a transaction": waybill.FromSQL(&struct{ *sql.Tx }{tx}), "a wrapper": waybill.FromSQL(unknownTx{tx}),
		} {
			if _, err := b.store.Fire(t.Context(), tx, orderPlaced{1}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// The application's change must not be committed without its event.
func TestFireBreaksTheTransactionIfItFails(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		tx := begin()
		const breakTables = "ALTER TABLE waybill.event RENAME TO gone"
		if err := errors.Join(tx.exec("INSERT INTO stock VALUES (1)"), tx.exec(breakTables)); err != nil {
			t.Fatal(err)
		}
		if _, err := b.store.Fire(t.Context(), tx.Tx, orderPlaced{1}); err == nil {
			t.Error("fired without a table")
		}
		_ = tx.commit()
		if n := count(t, b.pool, "SELECT count(*) FROM stock"); n != 0 {
			t.Errorf("%d rows were committed without their event", n)
		}
	})
}

// One statement writes all deliveries, and the targets are read in the transaction.
func TestFireForManyTargets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const n = 20_000
		b := setup(t, 2)
		reg := waybill.NewRegistry("shop")
		waybill.Declare[orderPlaced](reg, "order.placed")
		waybill.OnEach(reg, "hook", func(ctx context.Context, event orderPlaced) (targets []waybill.Target, err error) {
			rows, err := TxFrom(ctx).Query(ctx, "SELECT id FROM stock")
			if err != nil {
				return nil, err
			}
			_, err = pgx.ForEachRow(rows, []any{&event.ID}, func() error {
				name := fmt.Sprintf("https://example.test/%d?%s", event.ID, strings.Repeat("x", event.ID%100))
				targets = append(targets, waybill.Target{Name: name})
				return nil
			})
			return targets, err
		}, func(context.Context, orderPlaced, string) error { return nil })
		s, err := newStore(b.pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		if err := pgx.BeginFunc(t.Context(), b.pool, func(tx pgx.Tx) error {
			run(t, tx, "INSERT INTO stock SELECT generate_series(1, $1::integer)", n)
			_, err := s.Fire(t.Context(), tx, orderPlaced{1})
			return err
		}); err != nil {
			t.Fatal(err)
		}
		if got := count(t, b.pool, "SELECT count(DISTINCT target_digest) FROM waybill.delivery"); got != n {
			t.Errorf("%d deliveries, want %d", got, n)
		}
	})
}

// Events that are too large for one statement are still written all or none.
func TestFireLargeEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		large := waybill.Event{Name: "order.placed", Payload: []byte(`"` + strings.Repeat("x", maxFiredSize/2) + `"`)}
		if _, err := b.store.FireAll(t.Context(), waybill.Envelope{Event: orderPlaced{1}, DedupeKey: "k"}); err != nil {
			t.Fatal(err)
		}
		repeated := waybill.Envelope{Event: orderPlaced{1}, DedupeKey: "k"}
		if ids, err := b.store.FireAll(t.Context(), large, large, repeated); !errors.Is(err, waybill.ErrDuplicate) ||
			len(ids) != 1 || ids[0] != 1 {
			t.Errorf("with a duplicate of event 1: %v, %v", ids, err)
		}
		if ids, err := b.store.FireAll(t.Context(), large, large, large); err != nil || len(ids) != 3 {
			t.Errorf("fired %v, %v", ids, err)
		}
		if n := count(t, b.pool, "SELECT count(*) FROM waybill.event"); n != 4 {
			t.Errorf("%d events, want 4", n)
		}
	})
}

// sizes is a session that counts the events of each statement.
type sizes []int

func (s *sizes) send(_ context.Context, statements []statement) error {
	names := statements[0].Args[0].([]string)
	*s = append(*s, len(names))
	for range names {
		if err := statements[0].Each(writtenRow{}); err != nil {
			return err
		}
	}
	return nil
}

type writtenRow struct{}

func (writtenRow) Scan(dest ...any) error { *dest[1].(*bool) = true; return nil }

// A statement has the time of one call, however small its events are.
func TestFireSplitsManySmallEvents(t *testing.T) {
	t.Parallel()
	o := newOperations(nil, orders(), Options{PollOnly: true})
	events := slices.Repeat([]any{orderPlaced{1}}, 100_000)
	var written sizes
	ids, err := o.fire(t.Context(), &written, nil, events, &assumptions{})
	if err != nil || len(ids) != len(events) {
		t.Fatalf("got %d ids: %v", len(ids), err)
	}
	if most := slices.Max(written); most > 20_000 {
		t.Errorf("one statement writes %d events, want at most 20,000", most)
	}
}
