//go:build system || soak

package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// collector is an OpenTelemetry collector. It has the trace of each span, by service and name.
type collector struct {
	mu     sync.Mutex
	traces map[string]string
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var sent tracepb.TracesData
	if err != nil || proto.Unmarshal(body, &sent) != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Api-Key") != "top secret" {
		http.Error(w, "bad request", http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, resource := range sent.ResourceSpans {
		service := ""
		for _, attribute := range resource.Resource.Attributes {
			if attribute.Key == "service.name" {
				service = attribute.Value.GetStringValue()
			}
		}
		for _, span := range resource.ScopeSpans[0].Spans {
			c.traces[service+": "+span.Name] = string(span.TraceId)
		}
	}
}

func TestSpansReachTheCollector(t *testing.T) {
	t.Parallel()
	spans := &collector{traces: map[string]string{}}
	otlp := httptest.NewServer(spans)
	defer otlp.Close()
	arrived := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { arrived <- r.Header.Get("Traceparent") }))
	defer server.Close()

	running := deliver(t, server.URL, "OTEL_EXPORTER_OTLP_ENDPOINT="+otlp.URL, "OTEL_EXPORTER_OTLP_HEADERS=api-key=top%20secret", "OTEL_SERVICE_NAME=shop")
	<-arrived
	running.Signal(syscall.SIGTERM)
	if !running.Wait(time.Minute) || running.Status() != 0 {
		t.Errorf("the stop failed:\n%s", running.Log())
	}
	spans.mu.Lock()
	defer spans.mu.Unlock()
	fired := spans.traces["shop: fire order.placed"]
	if fired == "" || spans.traces["shop: run crm"] != fired || spans.traces["shop: enqueue default"] != fired {
		t.Errorf("the collector has the spans %q\n%s", spans.traces, running.Log())
	}
}

// A collector that fails must not stop deliveries, nor the end of the process.
func TestCollectorThatFails(t *testing.T) {
	t.Parallel()
	hangs := make(chan struct{})
	for name, answer := range map[string]http.HandlerFunc{
		"refuses": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, r.Header.Get("Api-Key"), http.StatusUnauthorized)
		},
		"hangs": func(http.ResponseWriter, *http.Request) { <-hangs },
	} {
		t.Run(name, func(t *testing.T) {
			otlp := httptest.NewServer(answer)
			defer otlp.Close()
			if name == "hangs" {
				defer close(hangs)
			}
			arrived := make(chan string, 10)
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { arrived <- r.Header.Get("Traceparent") }))
			defer server.Close()
			running := deliver(t, server.URL, "OTEL_EXPORTER_OTLP_ENDPOINT="+otlp.URL, "OTEL_EXPORTER_OTLP_HEADERS=api-key=topsecret",
				"OTEL_BSP_SCHEDULE_DELAY=1", "OTEL_BSP_EXPORT_TIMEOUT=3600000")
			<-arrived
			running.Signal(syscall.SIGTERM)
			if !running.Wait(time.Minute) || running.Status() != 0 {
				t.Errorf("the stop failed:\n%s", running.Log())
			}
			if log := running.Log(); strings.Count(log, "tracing failed") != 1 || strings.Contains(log, "topsecret") {
				t.Errorf("the log is\n%s", log)
			}
		})
	}
}
