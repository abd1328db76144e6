package sqlite_test

import (
	"bytes"
	"database/sql"
	"database/sql/driver"
	"log/slog"
	"path/filepath"
	"testing"

	modernc "modernc.org/sqlite"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/sqlite"
)

// wrappedDriver hides the types of the driver and of its connections, as otelsql does.
type wrappedDriver struct{}

func (wrappedDriver) Open(name string) (driver.Conn, error) {
	conn, err := new(modernc.Driver).Open(name)
	return struct{ driver.Conn }{conn}, err
}

// Programs with ent register the store's library under the name that other libraries use.
func init() { sql.Register("sqlite3", wrappedDriver{}) }

// Package internal/test/sqlmodule tests another library.
func TestWrappedDriverIsNoSecondLibrary(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	path := filepath.Join(t.TempDir(), "waybill.db")
	warnings := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	st := openFile(t, path, newRegistry(), sqlite.Options{Logger: warnings})
	db, err := sql.Open("sqlite3", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte("{}")}); err != nil {
		t.Error(err)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if events := text(t, st.DB(), `SELECT count(*) FROM waybill_event`); events != "1" || log.Len() > 0 {
		t.Errorf("%s events, want 1; warnings: %s", events, &log)
	}
}
