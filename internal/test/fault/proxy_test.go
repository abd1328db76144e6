//go:build system || soak

package fault_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/internal/test/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// silence is the time in which no bytes must arrive.
const silence = 50 * time.Millisecond

func TestProxyForwardsBothWays(t *testing.T) {
	t.Parallel()
	proxy := fault.NewProxy(t, newEcho(t).addr)
	conn := dial(t, proxy)
	want := bytes.Repeat([]byte("waybill "), 1<<17) // more than any buffer holds
	var writer sync.WaitGroup
	writer.Go(func() {
		_, _ = conn.Write(want)
		_ = conn.CloseWrite()
	})
	got, err := io.ReadAll(conn)
	writer.Wait()
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes came back, error %v", len(got), len(want), err)
	}
}

func TestCutResetsAndRefuses(t *testing.T) {
	t.Parallel()
	echo := newEcho(t)
	proxy := fault.NewProxy(t, echo.addr)
	conn := dial(t, proxy)
	exchange(t, conn)

	proxy.Cut()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("read after Cut: %v, want a reset", err)
	}
	if err := <-echo.ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the server's read: %v, want a reset", err)
	}
	refused(t, proxy)

	proxy.Restore()
	exchange(t, dial(t, proxy))
}

func TestHoldForwardsNothingUntilRestore(t *testing.T) {
	t.Parallel()
	echo := newEcho(t)
	proxy := fault.NewProxy(t, echo.addr)
	before := dial(t, proxy)
	exchange(t, before)

	proxy.Hold()
	after := dial(t, proxy) // accepted, but not forwarded
	for _, conn := range []*net.TCPConn{before, after} {
		write(t, conn, "held")
		silent(t, conn)
	}
	if got := echo.received(); got != "ping" {
		t.Errorf("while held the server has received %q", got)
	}

	proxy.Restore()
	for _, conn := range []*net.TCPConn{before, after} {
		read(t, conn, "held")
		exchange(t, conn)
	}
}

func TestHoldOneDirection(t *testing.T) {
	t.Parallel()
	echo := newEcho(t)
	proxy := fault.NewProxy(t, echo.addr)
	conn := dial(t, proxy)
	exchange(t, conn)

	proxy.HoldToClient()
	write(t, conn, "order")
	echo.await(t, "pingorder") // the server has it, and the answer is held
	silent(t, conn)
	proxy.Restore()
	read(t, conn, "order")

	proxy.HoldToServer()
	echo.send(t, "news") // this direction is open
	read(t, conn, "news")
	write(t, conn, "lost")
	silent(t, conn)
	if got := echo.received(); got != "pingorder" {
		t.Errorf("while held the server has received %q", got)
	}
	proxy.Cut()
	proxy.Restore()
	exchange(t, dial(t, proxy))
	echo.await(t, "pingorderping") // the held bytes are lost
}

func TestHoldDelaysEOF(t *testing.T) {
	t.Parallel()
	echo := newEcho(t)
	proxy := fault.NewProxy(t, echo.addr)
	conn := dial(t, proxy)
	exchange(t, conn)
	proxy.Hold()
	conn.Close()
	select {
	case err := <-echo.ended:
		t.Fatalf("the server's read ended while the proxy held: %v", err)
	case <-time.After(silence):
	}
	proxy.Restore()
	if err := <-echo.ended; err != io.EOF {
		t.Errorf("the server's read: %v, want EOF", err)
	}
}

func TestConnectionIsResetWithoutServer(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
	proxy := fault.NewProxy(t, listener.Addr().String())
	conn, err := net.DialTimeout("tcp", proxy.Addr(), 5*time.Second)
	if err == nil { // the reset can come during the dial or after it
		_, err = conn.Read(make([]byte, 1))
		conn.Close()
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("dial or read: %v, want a reset", err)
	}
}

// Package goleak reports goroutines that remain.
func TestProxyStopsInEveryState(t *testing.T) {
	t.Parallel()
	for name, state := range map[string]func(*fault.Proxy){
		"open": func(*fault.Proxy) {},
		"cut":  (*fault.Proxy).Cut,
		"held": (*fault.Proxy).Hold,
		"half": (*fault.Proxy).HoldToServer,
	} {
		t.Run(name, func(t *testing.T) {
			proxy := fault.NewProxy(t, newEcho(t).addr)
			for range 5 {
				exchange(t, dial(t, proxy))
			}
			state(proxy)
		})
	}
}

func TestConcurrentChanges(t *testing.T) {
	t.Parallel()
	proxy := fault.NewProxy(t, newEcho(t).addr)
	var clients sync.WaitGroup
	stop := make(chan struct{})
	for range 8 {
		clients.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				conn, err := net.DialTimeout("tcp", proxy.Addr(), time.Second)
				if err != nil {
					continue
				}
				_ = conn.SetDeadline(time.Now().Add(20 * time.Millisecond))
				_, _ = conn.Write([]byte("x"))
				_, _ = conn.Read(make([]byte, 1))
				conn.Close()
			}
		})
	}
	for range 20 {
		for _, change := range []func(){proxy.Hold, proxy.Cut, proxy.Restore, proxy.HoldToClient, proxy.Restore} {
			change()
			<-time.After(time.Millisecond)
		}
	}
	close(stop)
	clients.Wait()
	exchange(t, dial(t, proxy))
}

func dial(t *testing.T, proxy *fault.Proxy) *net.TCPConn {
	t.Helper()
	conn, err := net.DialTimeout("tcp", proxy.Addr(), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return conn.(*net.TCPConn)
}

func refused(t *testing.T, proxy *fault.Proxy) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", proxy.Addr(), 5*time.Second)
	if err == nil {
		conn.Close()
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial: %v, want connection refused", err)
	}
}

func write(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	if _, err := conn.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("read %q, error %v, want %q", got, err, want)
	}
}

func exchange(t *testing.T, conn net.Conn) {
	t.Helper()
	write(t, conn, "ping")
	read(t, conn, "ping")
}

// silent fails the test if bytes arrive.
func silent(t *testing.T, conn net.Conn) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(silence)); err != nil {
		t.Fatal(err)
	}
	n, err := conn.Read(make([]byte, 64))
	if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%d bytes arrived, error %v; want none", n, err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
}

func TestDelay(t *testing.T) {
	t.Parallel()
	proxy := fault.NewProxy(t, newEcho(t).addr)
	conn := dial(t, proxy)
	proxy.Delay(silence)
	began := time.Now()
	exchange(t, conn)
	if took := time.Since(began); took < silence {
		t.Errorf("an answer took %s, want %s or more", took, silence)
	}
	proxy.Restore()
	exchange(t, conn)
}
