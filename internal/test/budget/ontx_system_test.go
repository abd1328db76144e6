//go:build system || soak

package budget_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"math"
	"net"
	"sync/atomic"
	"testing"
	"time"

	mysqldriver "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

// These are the round trips for which an OnTx run keeps its slot: its take, and its transaction with one statement of the
// receiver. They are counted on the socket, because only pgx has a tracer.
func TestRoundTripsOfAnOnTxRun(t *testing.T) {
	for _, c := range []struct {
		name, txType string
		open         func(*testing.T, *wire, *waybill.Registry) (store.Store, error)
		budget       int64
	}{
		{"pgx.Tx", "pgx.Tx", onPostgres(nil), 5},
		{"*sql.Tx", "*sql.Tx", onPostgres(nil), 5},
		{"own pool of pgx", "*sql.Tx", onPostgres(pgxConnector), 5},
		{"wrapped pgx", "*sql.Tx", onPostgres(wrappedConnector), 6},
		// The store can't send several statements together through these.
		{"lib/pq", "*sql.Tx", onPostgres(pqConnector), 10},
		{"MySQL", "*sql.Tx", onMySQL, 11},
	} {
		t.Run(c.name, func(t *testing.T) {
			reg, w := waybill.NewRegistry("shop"), new(wire)
			reg.Add(waybill.Receiver{Key: "job", Event: "order", TxType: c.txType, RunTx: runOneStatement})
			st, err := c.open(t, w, reg)
			if err != nil {
				t.Fatal(err)
			}
			// The first runs prepare statements, and drivers ping a connection that a slow machine has left idle.
			least := int64(math.MaxInt64)
			for range 10 {
				least = min(least, w.roundTripsOfARun(t, st, reg.Receiver("job")))
			}
			if t.Logf("a run needs %d round trips", least); least > c.budget {
				t.Errorf("the budget is %d", c.budget)
			}
		})
	}
}

func runOneStatement(ctx context.Context, tx any, _ *waybill.Delivery) (err error) {
	if ofPgx, ok := tx.(pgx.Tx); ok {
		_, err = ofPgx.Exec(ctx, "SELECT 1")
	} else {
		_, err = tx.(*sql.Tx).ExecContext(ctx, "SELECT 1")
	}
	return err
}

func (w *wire) roundTripsOfARun(t *testing.T, st store.Store, receiver *waybill.Receiver) int64 {
	t.Helper()
	ctx := t.Context()
	if _, err := st.FireAll(ctx, waybill.Event{Name: "order", Payload: []byte("{}")}); err != nil {
		t.Fatal(err)
	}
	claimed, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"job"}, Limit: 1, Lease: time.Hour})
	if len(claimed) != 1 {
		t.Fatalf("claimed %d rows: %v", len(claimed), err)
	}
	before := w.roundTrips.Load()
	taken, err := st.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{claimed[0].Message}})
	if len(taken) != 1 {
		t.Fatalf("took %d rows: %v", len(taken), err)
	}
	var results []store.AckResult
	err = st.Transaction(ctx, receiver.TxType, func(ctx context.Context, tx any, in store.Store) (err error) {
		if err = receiver.RunTx(ctx, tx, taken[0]); err == nil {
			results, err = in.Ack(ctx, []store.Ack{{Message: taken[0].Claim(), Status: waybill.Succeeded}})
		}
		return err
	})
	if err != nil || results[0] != store.Recorded {
		t.Fatalf("the run ended with %v, %v", results, err)
	}
	return w.roundTrips.Load() - before
}

// onPostgres gives the store the option SQL, unless connector is nil.
func onPostgres(connector func(string, *wire) (driver.Connector, error)) func(*testing.T, *wire, *waybill.Registry) (store.Store, error) {
	return func(t *testing.T, w *wire, reg *waybill.Registry) (store.Store, error) {
		url := services.Migrated(t)
		config := services.PoolConfig(t, url)
		config.ConnConfig.DialFunc = w.dial
		pool, err := pgxpool.NewWithConfig(context.Background(), config)
		if err != nil {
			return nil, err
		}
		t.Cleanup(pool.Close)
		var options postgres.Options
		if connector != nil {
			c, err := connector(url, w)
			if err != nil {
				return nil, err
			}
			options.SQL = sql.OpenDB(c)
			t.Cleanup(func() { options.SQL.Close() })
		}
		return postgres.Open(t.Context(), pool, reg, options)
	}
}

func pgxConnector(url string, w *wire) (driver.Connector, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.DialFunc = w.dial
	return stdlib.GetConnector(*config), nil
}

func pqConnector(url string, w *wire) (driver.Connector, error) {
	connector, err := pq.NewConnector(url)
	if err == nil {
		connector.Dialer(w)
	}
	return connector, err
}

// wrapper hides the types of pgx's driver and connections, as otelsql does.
type wrapper struct{ driver.Connector }

func wrappedConnector(url string, w *wire) (driver.Connector, error) {
	connector, err := pgxConnector(url, w)
	return wrapper{connector}, err
}

func (w wrapper) Driver() driver.Driver { return struct{ driver.Driver }{w.Connector.Driver()} }

func (w wrapper) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := w.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return struct{ *stdlib.Conn }{conn.(*stdlib.Conn)}, nil
}

func onMySQL(t *testing.T, w *wire, reg *waybill.Registry) (store.Store, error) {
	configure := func(config *mysqldriver.Config) error {
		config.DialFunc = w.dial
		return nil
	}
	st, err := mysql.Open(t.Context(), services.MigratedMySQL(t, "waybill"), reg, mysql.Options{Configure: configure})
	if err == nil {
		t.Cleanup(func() { st.Close() })
	}
	return st, err
}

// wire counts how often its connections get an answer after they have sent something.
type wire struct{ roundTrips atomic.Int64 }

func (w *wire) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &countedConn{Conn: conn, wire: w}, nil
}

func (w *wire) Dial(network, address string) (net.Conn, error) {
	return w.dial(context.Background(), network, address)
}

func (w *wire) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return w.Dial(network, address)
}

type countedConn struct {
	net.Conn
	wire    *wire
	hasSent atomic.Bool
}

func (c *countedConn) Write(data []byte) (int, error) {
	c.hasSent.Store(true)
	return c.Conn.Write(data)
}

func (c *countedConn) Read(data []byte) (int, error) {
	n, err := c.Conn.Read(data)
	if n > 0 && c.hasSent.Swap(false) {
		c.wire.roundTrips.Add(1)
	}
	return n, err
}
