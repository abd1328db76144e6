//go:build system || soak

package primary

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// testBundle has a pool for a host name. Two proxies of one database are its possible addresses.
type testBundle struct {
	pool          *pgxpool.Pool
	first, second *fault.Proxy
	addresses     atomic.Pointer[[]string]
	dials         atomic.Int64
}

func setup(t *testing.T) *testBundle {
	t.Helper()
	t.Parallel()
	config := services.PoolConfig(t, services.Postgres(t))
	conn := config.ConnConfig
	_, server := pgconn.NetworkAddress(conn.Host, conn.Port)
	b := &testBundle{first: fault.NewProxy(t, server), second: fault.NewProxy(t, server)}
	b.resolve(b.first.Addr(), b.second.Addr())
	conn.LookupFunc = func(context.Context, string) ([]string, error) { return *b.addresses.Load(), nil }
	conn.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		b.dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	config.MaxConns = 1
	Follow(config)
	var err error
	if b.pool, err = pgxpool.NewWithConfig(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.pool.Close)
	return b
}

func (b *testBundle) resolve(addresses ...string) { b.addresses.Store(&addresses) }

// reaches waits until a request succeeds at a proxy. No request may wait for its deadline.
func (b *testBundle) reaches(t *testing.T, proxy *fault.Proxy) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	poll.Until(t, "an answer from "+proxy.Addr(), func() bool {
		var address string
		err := b.pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
			address = conn.Conn().PgConn().Conn().RemoteAddr().String()
			return conn.Ping(ctx)
		})
		if errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		return err == nil && address == proxy.Addr()
	})
}

func TestSilentAddressIsSkippedUntilItAnswers(t *testing.T) {
	b := setup(t)
	b.reaches(t, b.first)
	b.first.Hold()
	b.reaches(t, b.second)
	b.first.Restore()
	b.second.Cut()
	b.reaches(t, b.first)
}

func TestNameGetsAnotherAddress(t *testing.T) {
	b := setup(t)
	b.resolve(b.first.Addr())
	b.reaches(t, b.first)
	b.first.Hold()
	time.AfterFunc(examineAfter*3/2, func() { b.resolve(b.second.Addr()) })
	b.reaches(t, b.second)
}

func TestSlowStatementKeepsItsConnection(t *testing.T) {
	b := setup(t)
	if _, err := b.pool.Exec(t.Context(), "SELECT pg_sleep($1)", (2 * examineAfter).Seconds()); err != nil {
		t.Error(err)
	}
}

func TestOnlyAddressIsLeftAlone(t *testing.T) {
	b := setup(t)
	b.resolve(b.first.Addr())
	b.reaches(t, b.first)
	before := b.dials.Load()
	b.first.Hold()
	time.AfterFunc(2*examineAfter, b.first.Restore)
	if err := b.pool.Ping(t.Context()); err != nil || b.dials.Load() != before {
		t.Errorf("%d more connections, error %v", b.dials.Load()-before, err)
	}
}
