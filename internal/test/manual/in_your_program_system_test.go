//go:build system || soak

package manual_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/web"
	"github.com/waybill-go/waybill/worker"
)

func deliver(ctx context.Context, st store.Store, queue backend.TaskBackend, logger *slog.Logger) error {
	return bridge.Run(ctx, st, queue, bridge.Options{Slots: 20, Logger: logger})
}

type runFunc = func(context.Context, *waybill.Delivery) error

func reportErrors(report func(receiver string, err error)) worker.Middleware {
	return func(next runFunc) runFunc {
		return func(ctx context.Context, d *waybill.Delivery) error {
			err := next(ctx, d)
			if err != nil && !waybill.IsCancel(err) {
				report(d.Receiver, err)
			}
			return err
		}
	}
}

func addMetrics(mux *http.ServeMux, st store.Store, queue backend.TaskBackend, options *bridge.Options) {
	collector := metrics.New(metrics.Config{Store: st, Queue: queue, Backlog: true})
	options.RelayHooks, options.WorkerHooks = collector.RelayHooks(), collector.WorkerHooks()
	registry := prometheus.NewRegistry() // or the one that you already serve
	registry.MustRegister(collector)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
}

func addReadiness(mux *http.ServeMux, st store.Store, queue backend.TaskBackend, options bridge.Options) {
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if err := bridge.Check(r.Context(), st, queue, options); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

func addDashboard(mux *http.ServeMux, st store.Store) error {
	dashboard, err := web.New(web.Config{
		Store: st,
		Who: func(r *http.Request) (web.User, bool) {
			name, isAdmin := currentAdmin(r)
			return web.User{Name: name, Role: web.Operate}, isAdmin
		},
	})
	if err != nil {
		return err
	}
	mux.Handle("/waybill/", http.StripPrefix("/waybill", dashboard))
	return nil
}

func currentAdmin(r *http.Request) (name string, isAdmin bool) {
	name = r.Header.Get("User")
	return name, name != ""
}

func TestGuideHasTheExamplesThatRun(t *testing.T) {
	t.Parallel()
	for _, heading := range []string{"Run Waybill", "Middleware", "Metrics", "Health checks", "The dashboard"} {
		checkExample(t, "in_your_program_system_test.go", "operate/in-your-program.md", "# "+heading)
	}
}

// storeWithOrders has one pending delivery for each id.
func storeWithOrders(t *testing.T, run func(context.Context, OrderPlaced) error, ids ...int64) *sqlite.Store {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", run, waybill.Options{MaxAttempts: 1})
	st := sqlitetest.Memory(t, reg)
	for _, id := range ids {
		if _, err := st.FireNow(t.Context(), OrderPlaced{ID: id}); err != nil {
			t.Fatal(err)
		}
	}
	return st
}

func TestGuideLogger(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := storeWithOrders(t, func(ctx context.Context, _ OrderPlaced) error {
			waybill.LoggerFrom(ctx).Info("receipt sent")
			return nil
		}, 1)
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Second)
		defer stop()
		var log strings.Builder
		if err := deliver(ctx, st, local.New(), slog.New(slog.NewTextHandler(&log, nil))); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(log.String(), "receipt sent") {
			t.Errorf("the log lacks the receiver's line:\n%s", &log)
		}
	})
}

func TestGuideMiddlewareAndHandlers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := storeWithOrders(t, func(_ context.Context, order OrderPlaced) error {
			switch order.ID {
			case 1:
				panic("no template")
			case 2:
				return waybill.Cancel(errors.New("no account"))
			}
			return nil
		}, 1, 2, 3)
		var reports []string
		report := func(receiver string, err error) { reports = append(reports, fmt.Sprint(receiver, ": ", err)) }
		options := bridge.Options{Middleware: []worker.Middleware{reportErrors(report)}, Logger: slog.New(slog.DiscardHandler)}
		mux, queue := http.NewServeMux(), local.New()
		addMetrics(mux, st, queue, &options)
		addReadiness(mux, st, queue, options)
		if err := addDashboard(mux, st); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Second)
		defer stop()
		if err := bridge.Run(ctx, st, queue, options); err != nil {
			t.Fatal(err)
		}

		if len(reports) != 1 || !strings.HasPrefix(reports[0], "mail.receipt: panic: no template\ngoroutine") {
			t.Errorf("reported %q, want only the panic with its stack", reports)
		}
		expect := func(path, user string, status int, text string) {
			t.Helper()
			request, response := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
			request.Header.Set("User", user)
			if mux.ServeHTTP(response, request); response.Code != status || !strings.Contains(response.Body.String(), text) {
				t.Errorf("%s returned %d, want %d with %q:\n%s", path, response.Code, status, text, response.Body)
			}
		}
		expect("/metrics", "", http.StatusOK, `waybill_attempts_total{lane="default",outcome="succeeded",receiver="mail.receipt"} 1`)
		expect("/metrics", "", http.StatusOK, `waybill_claimed_total{lane="default"} 3`)
		expect("/metrics", "", http.StatusOK, `waybill_deliveries{lane="default",receiver="mail.receipt",state="failed"} 1`)
		expect("/waybill/", "ann", http.StatusOK, "mail.receipt")
		expect("/waybill/", "", http.StatusUnauthorized, "")
		expect("/readyz", "", http.StatusOK, "")
		if err := st.Close(); err != nil {
			t.Fatal(err)
		}
		expect("/readyz", "", http.StatusServiceUnavailable, "store")
	})
}

func declareAudit(reg *waybill.Registry, record func(name string, payload []byte) error) {
	reg.Add(waybill.Receiver{Key: "audit.log", Event: "*", Run: func(_ context.Context, d *waybill.Delivery) error {
		return record(d.Event.Name, d.Event.Payload)
	}})
}

func TestAllEventsAndBinaryPayloads(t *testing.T) {
	t.Parallel()
	checkExample(t, "in_your_program_system_test.go", "receivers.md", "## Receive all events")
	bubble.Test(t, func(t *testing.T) {
		type Scanned struct{ Data []byte }
		sent := Scanned{[]byte{0, 0xff}}
		var received Scanned
		var audit []string
		reg := waybill.NewRegistry("shop")
		waybill.Declare[Scanned](reg, "page.scanned")
		waybill.On(reg, "page.store", func(_ context.Context, page Scanned) error { received = page; return nil })
		declareAudit(reg, func(name string, payload []byte) error {
			audit = append(audit, name+" "+string(payload))
			return nil
		})
		st := waybilltest.SQLite(t, reg)
		if _, err := st.FireAll(t.Context(), sent, waybill.Event{Name: "undeclared", Payload: []byte("7")}); err != nil {
			t.Fatal(err)
		}
		waybilltest.Deliver(t, st)
		if want := []string{`page.scanned {"Data":"AP8="}`, "undeclared 7"}; !slices.Equal(audit, want) {
			t.Errorf("the audit log has %q, want %q", audit, want)
		}
		if !bytes.Equal(received.Data, sent.Data) {
			t.Errorf("received %x, want %x", received.Data, sent.Data)
		}
	})
}
