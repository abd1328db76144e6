//go:build system || soak

package river_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
)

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
