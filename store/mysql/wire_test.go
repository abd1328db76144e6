package mysql_test

import (
	"bytes"
	"context"
	"database/sql"
	"net"
	"slices"
	"sync"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
)

// wire watches the connections of a store or a pool, and can change their statements as a proxy would.
type wire struct {
	mu                   sync.Mutex
	texts                []string // of statements, including prepared ones
	prepared             []string
	trips                int
	open, peak, accepted int
	conns                []*wireConn

	replace [2]string // two texts of the same length
	ignored string    // statements with this text get no answer
	onWrite func()
	isFull  bool // the server refuses new connections
}

type wireConn struct {
	net.Conn
	wire             *wire
	isSilent, closed bool
}

func (w *wire) configure(t testing.TB) func(*driver.Config) error {
	return func(config *driver.Config) error {
		config.DialFunc = (&net.Dialer{}).DialContext
		config.TLS, config.TLSConfig = nil, ""
		err := services.MySQLDialer(t)(config)
		dial := config.DialFunc
		config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			if w.get().isFull {
				return nil, &driver.MySQLError{Number: 1040, Message: "Too many connections"}
			}
			inner, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			c := &wireConn{Conn: inner, wire: w}
			w.set(func() {
				w.open, w.accepted, w.conns = w.open+1, w.accepted+1, append(w.conns, c)
				w.peak = max(w.peak, w.open)
			})
			return c, nil
		}
		return err
	}
}

func (w *wire) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *wire) get() (now struct {
	texts                 []string
	trips, peak, accepted int
	isFull                bool
}) {
	w.set(func() {
		now.texts, now.trips, now.peak, now.accepted, now.isFull = slices.Clone(w.texts), w.trips, w.peak, w.accepted, w.isFull
	})
	return now
}

// silence drops what is sent on the connections that are open now.
func (w *wire) silence() {
	w.set(func() {
		for _, c := range w.conns {
			c.isSilent = true
		}
	})
}

func (c *wireConn) Write(packet []byte) (int, error) {
	const query, prepare, execute = 0x03, 0x16, 0x17
	var isSilent bool
	var onWrite func()
	c.wire.set(func() {
		isSilent, onWrite = c.isSilent, c.wire.onWrite
		if len(packet) < 5 || packet[3] != 0 {
			return
		}
		switch packet[4] {
		case prepare:
			c.wire.prepared = append(c.wire.prepared, string(packet[5:]))
			fallthrough
		case query:
			c.wire.texts = append(c.wire.texts, string(packet[5:]))
			isSilent = isSilent || (c.wire.ignored != "" && bytes.Contains(packet, []byte(c.wire.ignored)))
			if from, to := c.wire.replace[0], c.wire.replace[1]; from != "" {
				packet = bytes.ReplaceAll(packet, []byte(from), []byte(to))
			}
			fallthrough
		case execute:
			c.wire.trips++
		}
	})
	if onWrite != nil {
		onWrite()
	}
	if isSilent {
		return len(packet), nil
	}
	return c.Conn.Write(packet)
}

func (c *wireConn) Close() error {
	c.wire.set(func() {
		if !c.closed {
			c.closed, c.wire.open = true, c.wire.open-1
		}
	})
	return c.Conn.Close()
}

// watchStore replaces the shop's store.
func (s *shop) watchStore(w *wire, reg *waybill.Registry, options mysql.Options, dsnOptions ...string) {
	s.Helper()
	options.Configure = w.configure(s.T)
	st, err := mysql.Open(s.ctx, services.MySQLDSN(s.T, s.url, dsnOptions...), reg, options)
	s.must(err)
	s.Cleanup(func() { st.Close() })
	s.store = st
}

// watchPool replaces the shop's pool.
func (s *shop) watchPool(w *wire, dsnOptions ...string) {
	s.Helper()
	config, err := driver.ParseDSN(services.MySQLDSN(s.T, s.url, dsnOptions...))
	s.must(err)
	s.must(w.configure(s.T)(config))
	connector, err := driver.NewConnector(config)
	s.must(err)
	pool := sql.OpenDB(connector)
	s.Cleanup(func() { pool.Close() })
	s.pool = pool
}

// watch sends all statements of the shop over one wire.
func (s *shop) watch(dsnOptions ...string) *wire {
	s.Helper()
	w := &wire{}
	s.watchStore(w, shopReceivers(), mysql.Options{}, dsnOptions...)
	s.watchPool(w, dsnOptions...)
	return w
}
