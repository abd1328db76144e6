// Package sqlitetest opens SQLite stores for tests. The end of the test closes them.
//
// A store works in a bubble of testing/synctest if it was opened in that bubble.
package sqlitetest

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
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
	options := append(opts, sqlite.Options{})[0]
	options.Logger = slog.New(slog.DiscardHandler)
	options.Timeout = time.Minute // for large batches with the race detector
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

// Break makes every statement of the store fail, until repair is called. It renames the tables.
func Break(t testing.TB, st *sqlite.Store) (repair func()) {
	t.Helper()
	const query = `SELECT group_concat(name) FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'`
	var tables string
	if err := st.DB().QueryRowContext(t.Context(), query).Scan(&tables); err != nil {
		t.Fatal(err)
	}
	rename := func(from, to string) {
		for table := range strings.SplitSeq(tables, ",") {
			exec(t, st, "ALTER TABLE "+from+table+" RENAME TO "+to+table)
		}
	}
	rename("", "broken_")
	return func() { rename("broken_", "") }
}

func exec(t testing.TB, st *sqlite.Store, statement string) {
	t.Helper()
	if _, err := st.DB().ExecContext(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// PollOnly returns the store without notifications. It makes long times in a bubble cheaper,
// because a relay polls often after each notification.
func PollOnly(st store.Store) store.Store { return pollOnly{st} }

type pollOnly struct{ store.Store }

func (pollOnly) Listen(context.Context, string, func()) error { return store.ErrNoNotifications }
