//go:build system || soak

package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/process"
)

// The test runs itself as bridge.
func TestMain(m *testing.M) {
	if os.Getenv("WAYBILL_TEST_MAIN") != "" {
		main()
	}
	os.Exit(m.Run())
}

// deliver fires an event for a URL, and returns the process that delivers it.
func deliver(t *testing.T, to string, environment ...string) *process.Process {
	t.Helper()
	dir := t.TempDir()
	receivers := filepath.Join(dir, "receivers.yaml")
	if err := os.WriteFile(receivers, []byte("service: shop\nreceivers: [{key: crm, event: '*', http: '"+to+"'}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	bridge := func(arguments ...string) *process.Process {
		cmd := exec.Command(os.Args[0], arguments...)
		cmd.Env = append(append(os.Environ(), "WAYBILL_TEST_MAIN=1", "WAYBILL_BACKEND=local:",
			"WAYBILL_STORE=sqlite:"+filepath.Join(dir, "waybill.db"), "WAYBILL_RECEIVERS="+receivers), environment...)
		p, err := process.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		return p
	}
	for _, arguments := range [][]string{{"migrate"}, {"fire", "order.placed", "--payload", "{}"}} {
		if p := bridge(arguments...); !p.Wait(time.Minute) || p.Status() != 0 {
			t.Fatalf("%s: %s", arguments[0], p.Log())
		}
	}
	return bridge("run")
}

// A destination can send more than its answer, and quote the request in it.
func TestBytesAfterAnAnswerAreNotLogged(t *testing.T) {
	t.Parallel()
	closed := make(chan error, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			panic(err)
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok topsecret")
		_, err = conn.Read(make([]byte, 1))
		closed <- err
	}))
	defer server.Close()

	running := deliver(t, server.URL)
	select {
	case err := <-closed:
		if err != io.EOF && !strings.Contains(err.Error(), "reset") {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("the connection is still open after a minute")
	}
	running.Signal(syscall.SIGTERM)
	if !running.Wait(time.Minute) || strings.Contains(running.Log(), "topsecret") {
		t.Errorf("the log is\n%s", running.Log())
	}
}
