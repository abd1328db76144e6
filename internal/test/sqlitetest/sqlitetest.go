// Package sqlitetest opens SQLite stores for tests. The end of the test closes them.
//
// A store works in a bubble of testing/synctest if it was opened in that bubble.
package sqlitetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// Memory returns an empty store in memory.
func Memory(t testing.TB, reg *waybill.Registry, opts ...sqlite.Options) *sqlite.Store {
	t.Helper()
	return File(t, ":memory:", reg, opts...)
}

// File opens a store in a file, which several programs can share. Commits do not wait for the disk.
func File(t testing.TB, path string, reg *waybill.Registry, opts ...sqlite.Options) *sqlite.Store {
	t.Helper()
	bubble.Require(t)
	var options sqlite.Options
	if len(opts) > 0 {
		options = opts[0]
	}
	options.Logger = slog.New(slog.DiscardHandler)
	options.Timeout = time.Minute // for large batches with the race detector
	Migrate(t, path, options.Namespace)
	st, err := sqlite.Open(t.Context(), path, reg, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	st.DB().SetMaxOpenConns(1) // the pragma applies to one connection
	exec(t, st, "PRAGMA synchronous = OFF")
	return st
}

// templates has the bytes of a file with empty tables, by namespace.
var templates sync.Map

// Migrate creates a file with the empty tables of a namespace, unless the path exists or is ":memory:". It copies a
// template, because the migrations take longer than most tests.
func Migrate(t testing.TB, path, namespace string) {
	t.Helper()
	if _, err := os.Stat(path); err == nil || path == ":memory:" {
		return
	}
	template, found := templates.Load(namespace)
	if !found {
		template = newTemplate(t, namespace)
		templates.Store(namespace, template)
	}
	// A link cannot replace a file that another store has opened in the meantime.
	copied := filepath.Join(t.TempDir(), "copy.db")
	if err := os.WriteFile(copied, template.([]byte), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Link(copied, path), os.Remove(copied)); err != nil && !errors.Is(err, os.ErrExist) {
		t.Fatal(err)
	}
}

func newTemplate(t testing.TB, namespace string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "template.db")
	options := sqlite.Options{Namespace: namespace, Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler)}
	st, err := sqlite.Open(t.Context(), path, waybill.NewRegistry("shop"), options)
	if err != nil {
		t.Fatal(err)
	}
	closeErr := st.Close() // moves the write-ahead log into the file
	content, err := os.ReadFile(path)
	if err := errors.Join(closeErr, err); err != nil {
		t.Fatal(err)
	}
	return content
}

// Break makes every statement of the store fail, until repair is called.
// It hides each table behind a view of a table that does not exist.
func Break(t testing.TB, st *sqlite.Store) (repair func()) {
	t.Helper()
	const query = `SELECT group_concat(name) FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'`
	var tables string
	if err := st.DB().QueryRowContext(t.Context(), query).Scan(&tables); err != nil {
		t.Fatal(err)
	}
	each := func(format string) {
		for table := range strings.SplitSeq(tables, ",") {
			exec(t, st, fmt.Sprintf(format, table))
		}
	}
	each("CREATE TEMP VIEW %s AS SELECT * FROM outage")
	return func() { each("DROP VIEW temp.%s") }
}

func exec(t testing.TB, st *sqlite.Store, statement string) {
	t.Helper()
	if _, err := st.DB().ExecContext(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// FewPolls returns the store without notifications, and with a wait after each empty claim.
// An hour in a bubble otherwise costs tens of thousands of empty polls.
func FewPolls(st store.Store, wait time.Duration) store.Store { return fewPolls{st, wait} }

type fewPolls struct {
	store.Store
	wait time.Duration
}

func (fewPolls) Listen(context.Context, store.ListenRequest) error { return store.ErrNoNotifications }

func (s fewPolls) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	claimed, err := s.Store.Claim(ctx, request)
	if err == nil && len(claimed) == 0 && !request.Expired {
		time.Sleep(s.wait)
	}
	return claimed, err
}

// AddBacklog writes more due deliveries than a status counts. They have no events.
func AddBacklog(t testing.TB, st *sqlite.Store, receiver string) {
	t.Helper()
	_, err := st.DB().ExecContext(t.Context(), `
PRAGMA foreign_keys = off;
WITH RECURSIVE s (i) AS (SELECT 1000001 UNION ALL SELECT i + 1 FROM s WHERE i < 1106000)
INSERT INTO waybill_delivery (id, event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT i, i, ?1, x'', 20, ?2, ?2 FROM s`, receiver, time.Now().Add(-time.Hour).UnixMicro())
	if err != nil {
		t.Fatal(err)
	}
}
