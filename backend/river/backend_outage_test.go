package river_test

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestConsumeWaitsForTables(t *testing.T) {
	t.Parallel()
	pool := connect(t, services.Postgres(t))
	logger, log := logtest.New()
	b := open(t, pool, river.Options{Logger: logger})
	var calls atomic.Int64
	stop := backendtest.Consume(t, b, queue, 1, count(&calls))
	poll.Until(t, "the worker has tried three times", func() bool { return len(log.Lines("river client did not start, trying again")) >= 3 })
	migrate(t, pool)
	if err := b.Enqueue(t.Context(), queue, messages(1, 1)); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the message arrives", func() bool { return calls.Load() == 1 })
	if err := stop(); err != nil {
		t.Error(err)
	}
	log.Want(t, 1, "level=WARN", "river client did not start, trying again", "bridge migrate")
}

// An error repeats at every poll during an outage. The log must have it once.
func TestConsumeLogsOutageOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	proxy := fault.NewProxy(t, address(t, b.url))
	logger, log := logtest.New()
	b.Backend = open(t, connect(t, through(t, b.url, proxy.Addr())), river.Options{Logger: logger})
	var calls atomic.Int64
	stop := backendtest.Consume(t, b, queue, 2, count(&calls))
	b.enqueue(t, messages(1, 1))
	poll.Until(t, "a message arrives", func() bool { return calls.Load() == 1 })
	proxy.Cut()
	poll.Until(t, "two polls have failed", func() bool { return len(log.Lines("fetching jobs from river failed")) >= 2 })
	proxy.Restore()
	poll.Until(t, "messages arrive again", func() bool {
		return b.Enqueue(t.Context(), queue, messages(2, 1)) == nil && calls.Load() > 1
	})
	if err := stop(); err != nil {
		t.Error(err)
	}
	log.Want(t, 1, "level=WARN", "fetching jobs from river failed")
	log.Want(t, 0, "level=ERROR")
}

// A worker must stop even if the database accepts its connection and does not answer.
func TestConsumeStopsDuringStart(t *testing.T) {
	t.Parallel()
	b := setup(t)
	proxy := fault.NewProxy(t, address(t, b.url))
	b.Backend = open(t, connect(t, through(t, b.url, proxy.Addr())))
	proxy.Hold()
	stop := backendtest.Consume(t, b, queue, 1, count(new(atomic.Int64)))
	begun := time.Now()
	if err := stop(); err != nil {
		t.Error(err)
	}
	if took := time.Since(begun); took > 30*time.Second {
		t.Errorf("the stop took %s, want at most 30s", took)
	}
}

func TestConsumeAfterFailedListen(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var network breakingNetwork
	config := b.pool.Config()
	config.ConnConfig.DialFunc = network.dial
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	var calls atomic.Int64
	backendtest.Consume(t, open(t, pool), queue, 1, count(&calls))
	b.enqueue(t, messages(1, 1))
	poll.Until(t, "the message arrives", func() bool { return calls.Load() == 1 })
	poll.Until(t, "the worker listens again", func() bool { return network.listens.Load() >= 2 })
}

// breakingNetwork closes the connection that sends the first LISTEN.
type breakingNetwork struct{ listens atomic.Int32 }

func (n *breakingNetwork) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	return breakingConn{conn, n}, err
}

type breakingConn struct {
	net.Conn
	network *breakingNetwork
}

func (c breakingConn) Write(data []byte) (int, error) {
	if bytes.Contains(data, []byte("LISTEN ")) && c.network.listens.Add(1) == 1 {
		c.Conn.Close()
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Write(data)
}

func TestOpenWithoutServer(t *testing.T) {
	t.Parallel()
	pool := connect(t, "postgres://user:secret@127.0.0.1:1/none?sslmode=disable&connect_timeout=2")
	_, err := river.Open(t.Context(), pool)
	if err == nil || !strings.Contains(err.Error(), `database "none" at 127.0.0.1:1`) || strings.Contains(err.Error(), "secret") {
		t.Errorf("open: %v", err)
	}
}
