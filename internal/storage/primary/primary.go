// Package primary keeps a pool of PostgreSQL on the server that accepts writes.
//
// A server that crashes closes its connections, but a lost machine only stays silent. pgx then
// waits for each connection separately, and tries the silent address first for each new one.
//
// So an address is dropped if another one accepts writes while it does not answer a login.
// Its connections are closed, and new ones skip it until it answers again.
package primary

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// ConnectTimeout is the default for each of several hosts.
	ConnectTimeout = 5 * time.Second
	examineAfter   = time.Second     // without an answer to a request
	loginTimeout   = 3 * time.Second // of an examination
)

// Follow changes the configuration of a new pool. It sends nothing while requests are answered.
func Follow(config *pgxpool.Config) {
	conn := config.ConnConfig
	if hasSeveralHosts(conn) {
		conn.ConnectTimeout = cmp.Or(conn.ConnectTimeout, ConnectTimeout)
		if conn.ValidateConnect == nil {
			conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		}
	}
	conn.DialFunc = (&dialer{config: config.Copy()}).dial
}

func hasSeveralHosts(config *pgx.ConnConfig) bool {
	return slices.ContainsFunc(config.Fallbacks, func(other *pgconn.FallbackConfig) bool {
		return other.Host != config.Host || other.Port != config.Port
	})
}

type dialer struct {
	config  *pgxpool.Config // with the original DialFunc
	servers sync.Map        // *server by address
}

type server struct {
	address   string
	used      context.Context // ends when the address is dropped
	drop      context.CancelFunc
	examining atomic.Bool
}

var errDropped = errors.New("skipped, because the server did not answer")

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if network != "tcp" {
		return d.config.ConnConfig.DialFunc(ctx, network, address)
	}
	used, drop := context.WithCancel(context.Background())
	known, _ := d.servers.LoadOrStore(address, &server{address: address, used: used, drop: drop})
	s := known.(*server)
	if s.used.Err() != nil {
		go d.examine(s)
		return nil, errDropped
	}
	return dialWatched(ctx, s.used, func() { d.examine(s) }, func(ctx context.Context) (net.Conn, error) {
		return d.config.ConnConfig.DialFunc(ctx, network, address)
	})
}

// examine drops an address, or uses it again. It runs at most once in examineAfter.
func (d *dialer) examine(s *server) {
	if s.examining.Swap(true) {
		return
	}
	defer time.AfterFunc(examineAfter, func() { s.examining.Store(false) })
	if s.used.Err() != nil {
		if !d.isSilent(s.address) {
			d.servers.CompareAndDelete(s.address, s)
		}
	} else if d.hasPrimaryBeside(s.address) && d.isSilent(s.address) {
		s.drop()
	}
}

// hasPrimaryBeside resolves the hosts again, because a failover can change the address of a name.
func (d *dialer) hasPrimaryBeside(suspect string) bool {
	return d.login(func(config *pgx.ConnConfig) {
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == suspect {
				return nil, errDropped
			}
			return d.config.ConnConfig.DialFunc(ctx, network, address)
		}
	}) == nil
}

// isSilent reports whether a login times out or finds no route. A refusal is an answer.
func (d *dialer) isSilent(address string) bool {
	err := d.login(func(config *pgx.ConnConfig) {
		config.Fallbacks, config.ValidateConnect = nil, nil
		config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	})
	network, ok := errors.AsType[net.Error](err)
	return (ok && network.Timeout()) || errors.Is(err, syscall.EHOSTUNREACH)
}

func (d *dialer) login(change func(*pgx.ConnConfig)) error {
	config := d.config.ConnConfig.Copy()
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(len(config.Fallbacks)+2)*loginTimeout)
	defer cancel()
	if before := d.config.BeforeConnect; before != nil { // it can set the password
		if err := before(ctx, config); err != nil {
			return err
		}
	}
	config.ConnectTimeout = loginTimeout
	change(config)
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err != nil {
		return err
	}
	return conn.Close(ctx)
}

// watched is a connection that reports requests without an answer.
type watched struct {
	net.Conn
	waiting atomic.Bool
	timer   *time.Timer
	forget  func() bool
}

// dialWatched returns a connection that is closed when life ends. It calls late repeatedly while
// the dial or a request has no answer.
func dialWatched(
	ctx, life context.Context, late func(), dial func(context.Context) (net.Conn, error),
) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(life, cancel)()
	w := new(watched)
	w.timer = time.AfterFunc(examineAfter, func() {
		if w.waiting.Load() {
			w.timer.Reset(examineAfter)
			late()
		}
	})
	w.waiting.Store(true)
	defer w.waiting.Store(false)
	conn, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	w.Conn = conn
	w.forget = context.AfterFunc(life, func() { conn.Close() })
	return w, nil
}

func (w *watched) Write(data []byte) (int, error) {
	if !w.waiting.Swap(true) {
		w.timer.Reset(examineAfter)
	}
	n, err := w.Conn.Write(data)
	if err != nil {
		w.waiting.Store(false)
	}
	return n, err
}

func (w *watched) Read(data []byte) (int, error) {
	defer w.waiting.Store(false)
	return w.Conn.Read(data)
}

func (w *watched) Close() error {
	w.waiting.Store(false)
	w.forget()
	return w.Conn.Close()
}
