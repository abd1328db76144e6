// Package admin serves health checks, metrics and profiles of a running process. Only
// operators should reach it, because it has no authentication.
package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	checkTimeout = 3 * time.Second
	stopTimeout  = time.Second // for running requests
)

// Config configures the server.
type Config struct {
	Addr string // host:port
	// Live returns an error if the process must be restarted. It must not depend on other
	// servers, because a restart does not repair them.
	Live func() error
	// Ready returns an error if the process cannot work now.
	Ready   func(ctx context.Context) error
	Metrics prometheus.Collector
	Pprof   bool // also serve /debug/pprof
	Logger  *slog.Logger
}

// Start serves /livez, /readyz and /metrics until stop is called.
func Start(config Config) (addr string, stop func(), err error) {
	listener, err := net.Listen("tcp", config.Addr)
	if err != nil {
		return "", nil, fmt.Errorf("serve metrics at %s: %w: choose another address with --admin", config.Addr, err)
	}
	handler, err := Handler(config)
	if err != nil {
		return "", nil, errors.Join(err, listener.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	server := &http.Server{
		Handler:           handler,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 5 * time.Second,
		WriteTimeout:      maxProfile + 10*time.Second,
		IdleTimeout:       time.Minute,
		ErrorLog:          slog.NewLogLogger(config.Logger.Handler(), slog.LevelWarn),
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(listener) // ends with an error when it is stopped
	}()
	config.Logger.Info("serving health and metrics", "address", listener.Addr().String())
	return listener.Addr().String(), func() {
		ctx, stopped := context.WithTimeout(context.Background(), stopTimeout)
		defer stopped()
		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
		cancel()
		<-served
	}, nil
}

// Handler returns what Start serves.
func Handler(config Config) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	for _, collector := range []prometheus.Collector{
		config.Metrics, collectors.NewBuildInfoCollector(), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	} {
		if err := registry.Register(collector); err != nil {
			return nil, err
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { answer(w, config.Live()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), checkTimeout)
		defer cancel()
		answer(w, config.Ready(ctx))
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	if config.Pprof {
		mux.HandleFunc("GET /debug/pprof/{$}", listProfiles)
		mux.HandleFunc("GET /debug/pprof/{name}", profile)
	}
	return mux, nil
}

func answer(w http.ResponseWriter, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// maxSilence is longer than any step of a relay, because calls to databases and queues end
// after ten seconds.
const maxSilence = 2 * time.Minute

// Loops records the last poll of each relay.
type Loops struct {
	polled sync.Map // times by lane
}

// Polled records a poll of the lane's relay.
func (l *Loops) Polled(lane string) { l.polled.Store(lane, time.Now()) }

// Live returns an error if the last poll of one of the lanes is older than the poll interval plus two minutes.
func (l *Loops) Live(poll time.Duration, lanes ...string) error {
	for lane, polled := range l.polled.Range {
		if silent := time.Since(polled.(time.Time)); silent > poll+maxSilence && slices.Contains(lanes, lane.(string)) {
			return fmt.Errorf("the relay of lane %s has not polled for %s: restart the process",
				lane, silent.Round(time.Second))
		}
	}
	return nil
}

// Ask checks whether the process at addr is live, or ready.
func Ask(ctx context.Context, addr string, ready bool) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("the address %q is not host:port, as in 127.0.0.1:9090", addr)
	}
	if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) { // the process listens on all interfaces
		host = "localhost"
	}
	path := "/livez"
	if ready {
		path = "/readyz"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, port)+path, nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{} // ignores the proxy of the environment
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return fmt.Errorf("no process answers at %s: %w: check that it runs, and that its --admin has this address",
			addr, errors.Unwrap(err))
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 4<<10))
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(strings.TrimSpace(string(body)))
	}
	return err
}
