package admin_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/internal/connect/admin"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// setup starts a server. Its checks return live and ready.
func setup(t *testing.T, live, ready error) (addr string, config admin.Config) {
	t.Helper()
	counter := prometheus.NewCounter(prometheus.CounterOpts{Name: "waybill_test_total", Help: "Test."})
	config = admin.Config{
		Addr: "127.0.0.1:0", Metrics: counter, Pprof: true, Logger: slog.New(slog.DiscardHandler),
		Live: func() error { return live }, Ready: func(context.Context) error { return ready },
	}
	addr, stop, err := admin.Start(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return addr, config
}

func get(t *testing.T, url string) (status int, body string) {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

func TestAsk(t *testing.T) {
	t.Parallel()
	addr, _ := setup(t, nil, errors.New("store: no answer"))
	if err := admin.Ask(t.Context(), addr, false); err != nil {
		t.Errorf("live: %v", err)
	}
	if err := admin.Ask(t.Context(), addr, true); err == nil || err.Error() != "store: no answer" {
		t.Errorf("ready: %v, want the check's error", err)
	}
	_, port, _ := net.SplitHostPort(addr)
	if err := admin.Ask(t.Context(), ":"+port, false); err != nil {
		t.Errorf("an address without a host: %v", err)
	}
	if err := admin.Ask(t.Context(), "localhost", false); err == nil {
		t.Error("an address without a port is accepted")
	}
}

func TestMetricsAndProfiles(t *testing.T) {
	t.Parallel()
	addr, _ := setup(t, nil, nil)
	for path, want := range map[string]string{
		"/metrics": "waybill_test_total 0", "/debug/pprof/goroutine?debug=1": "goroutine profile",
	} {
		if status, body := get(t, "http://"+addr+path); status != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: status %d, want %q in %.200q", path, status, want, body)
		}
	}
	for path, want := range map[string]int{
		"/debug/pprof/none": http.StatusNotFound, "/debug/pprof/profile?seconds=1000": http.StatusBadRequest,
		"/debug/pprof/cmdline": http.StatusNotFound, "/debug/pprof/profile?seconds=0.01": http.StatusOK,
	} {
		if status, _ := get(t, "http://"+addr+path); status != want {
			t.Errorf("%s: status %d, want %d", path, status, want)
		}
	}
}

func TestAddressInUse(t *testing.T) {
	t.Parallel()
	addr, config := setup(t, nil, nil)
	config.Addr = addr
	if _, _, err := admin.Start(config); err == nil || !strings.Contains(err.Error(), "choose another address") {
		t.Errorf("Start at an address in use: %v", err)
	}
}

func TestLoops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var loops admin.Loops
		loops.Polled("default")
		loops.Polled("mail")
		time.Sleep(100 * time.Second)
		loops.Polled("default")
		if err := loops.Live(time.Second, "default", "mail"); err != nil {
			t.Errorf("after 100 s: %v", err)
		}
		time.Sleep(100 * time.Second)
		if err := loops.Live(time.Second, "default", "mail"); err == nil || !strings.Contains(err.Error(), "lane mail") {
			t.Errorf("after 200 s without a poll of lane mail: %v", err)
		}
		if err := loops.Live(time.Second, "default"); err != nil {
			t.Errorf("after a stock relay has stopped serving lane mail: %v", err)
		}
	})
}
