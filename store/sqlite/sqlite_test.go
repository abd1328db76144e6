package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// TestMain runs the tests, or what one of them starts as another process.
func TestMain(m *testing.M) {
	if child, ok := children[os.Getenv(childVariable)]; ok {
		if err := child(os.Getenv(childFileVariable)); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	slog.SetDefault(slog.New(slog.DiscardHandler)) // each new file is logged
	goleak.VerifyTestMain(m)
}

func openFile(t testing.TB, path string, reg *waybill.Registry, opts ...sqlite.Options) *sqlite.Store {
	t.Helper()
	st, err := sqlite.Open(t.Context(), path, reg, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return st
}

// newRegistry declares one receiver of every event.
func newRegistry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "plain", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	return reg
}

// newFile returns a store on a new file.
func newFile(t testing.TB) (*sqlite.Store, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "waybill.db")
	return openFile(t, path, newRegistry()), path
}

// openRaw opens the file as another program would.
func openRaw(t testing.TB, path string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", (&url.URL{Scheme: "file", Path: path, RawQuery: "_busy_timeout=10000&_txlock=immediate&_foreign_keys=1"}).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

// fire fires n events in one transaction.
func fire(ctx context.Context, st *sqlite.Store, n int) error {
	events := make([]any, n)
	for i := range events {
		events[i] = waybill.Event{Name: "fired", Payload: fmt.Appendf(nil, `{"n":%d}`, i)}
	}
	_, err := st.FireAll(ctx, events...)
	return err
}

// claim claims up to n due rows.
func claim(ctx context.Context, st store.Store, n int) ([]waybill.Message, error) {
	rows, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"plain"}, Limit: n, Lease: time.Minute})
	messages := make([]waybill.Message, len(rows))
	for i, row := range rows {
		messages[i] = row.Message
	}
	return messages, err
}

// takeAndAck takes messages and records a success for each.
func takeAndAck(ctx context.Context, st store.Store, messages []waybill.Message) error {
	taken, err := st.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: messages})
	if err != nil {
		return err
	}
	acks := make([]store.Ack, len(taken))
	for i, d := range taken {
		acks[i] = store.Ack{Message: d.Claim(), Status: waybill.Succeeded}
	}
	results, err := st.Ack(ctx, acks)
	for _, result := range results {
		if result != store.Recorded {
			err = errors.Join(err, fmt.Errorf("an ack was %s", result))
		}
	}
	if len(taken) != len(messages) {
		err = errors.Join(err, fmt.Errorf("took %d of %d rows", len(taken), len(messages)))
	}
	return err
}

// Workers of earlier versions write no JSON about a queue. During a rolling restart their rows must
// not hide the others.
func TestProcessWithoutAQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		for _, id := range []string{"old", "new"} {
			if err := st.Heartbeat(t.Context(), store.Process{ID: id, Kind: "worker"}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := openRaw(t, path).ExecContext(t.Context(), "UPDATE waybill_process SET queue = NULL WHERE id = 'old'"); err != nil {
			t.Fatal(err)
		}
		if processes, err := st.Processes(t.Context()); err != nil || len(processes) != 2 {
			t.Errorf("got %v, %v, want both processes", processes, err)
		}
	})
}

// The worker takes smaller batches after an error.
func TestTakeLimitsTheSizeOfABatch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, _ := newFile(t)
		payload := []byte(`"` + strings.Repeat("x", 2<<20) + `"`)
		for range 3 {
			if _, err := st.FireNow(t.Context(), waybill.Event{Name: "fired", Payload: payload}); err != nil {
				t.Fatal(err)
			}
		}
		messages, err := claim(t.Context(), st, 3)
		if err != nil {
			t.Fatal(err)
		}
		if taken, err := st.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages}); !errors.Is(err, store.ErrTooLarge) || len(taken) > 0 {
			t.Fatalf("took %d rows at once: %v", len(taken), err)
		}
		for _, message := range messages {
			if err := takeAndAck(t.Context(), st, []waybill.Message{message}); err != nil {
				t.Error(err)
			}
		}
	})
}

// text returns the one value that a query yields.
func text(t *testing.T, db *sql.DB, query string) (value string) {
	t.Helper()
	if err := db.QueryRowContext(t.Context(), query).Scan(&value); err != nil {
		t.Fatal(err)
	}
	return value
}
