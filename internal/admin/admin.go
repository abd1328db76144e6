// Package admin serves health checks, metrics and profiles of a running process. Only
// operators should reach it, because it has no authentication.
package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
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
