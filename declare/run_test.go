package declare_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func open(t *testing.T, path string, reg *waybill.Registry, logger *slog.Logger) (st *sqlite.Store, closeStore func()) {
	t.Helper()
	st, err := sqlite.Open(t.Context(), path, reg, sqlite.Options{Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	return st, func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}
}

// fire records one event in a database.
func fire(t *testing.T, path string, reg *waybill.Registry) {
	t.Helper()
	st, closeStore := open(t, path, reg, slog.New(slog.DiscardHandler))
	defer closeStore()
	if _, err := st.FireNow(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
		t.Fatal(err)
	}
}

// runUntil runs the receivers until the condition is true. It returns the log.
func runUntil(t *testing.T, path string, reg *waybill.Registry, what string, done func(*sqlite.Store, *logtest.Log) bool) *logtest.Log {
	t.Helper()
	logger, log := logtest.New()
	st, closeStore := open(t, path, reg, logger)
	defer closeStore()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: logger}) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	poll.Until(t, what, func() bool { return done(st, log) })
	return log
}

// A receiver that is missing in a wrong file must keep its deliveries, without a spent attempt.
func TestDeliveriesOutliveAWrongFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const mail, crm = "- {key: mail, event: order.placed, exec: ['true']}\n", "- {key: crm, event: order.placed, exec: ['true']}\n"
		path := filepath.Join(t.TempDir(), "waybill.db")
		row := func(st *sqlite.Store, receiver string) store.Delivery {
			rows, err := st.Deliveries(t.Context(), store.Filter{Receiver: receiver})
			if err != nil || len(rows) != 1 {
				t.Fatalf("deliveries of %s: %v, %v, want one", receiver, rows, err)
			}
			return rows[0]
		}

		right, err := load(t, "receivers:\n"+mail+crm)
		if err != nil {
			t.Fatal(err)
		}
		wrong, err := load(t, "receivers:\n"+mail)
		if err != nil {
			t.Fatal(err)
		}
		fire(t, path, right)
		runUntil(t, path, wrong, "the delivery of mail", func(st *sqlite.Store, _ *logtest.Log) bool {
			if owed := row(st, "crm"); owed.Status != waybill.Pending || owed.Attempts != 0 {
				t.Errorf("with the wrong file the delivery of crm is %s after %d attempts", owed.Status, owed.Attempts)
			}
			return row(st, "mail").Status == waybill.Succeeded
		})
		runUntil(t, path, right, "the delivery of crm", func(st *sqlite.Store, _ *logtest.Log) bool {
			return row(st, "crm").Status == waybill.Succeeded
		})
	})
}
