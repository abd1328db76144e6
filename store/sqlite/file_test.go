package sqlite_test

import (
	"bytes"
	"database/sql"
	"database/sql/driver"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	modernc "modernc.org/sqlite"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store/sqlite"
)

// replace puts another file with the same name in the place of a file.
func replace(path string) error {
	if err := os.WriteFile(path+".new", nil, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func TestLostFileStopsFiring(t *testing.T) {
	t.Parallel()
	removeFolder := func(path string) error { return os.RemoveAll(filepath.Dir(path)) }
	for name, c := range map[string]struct {
		suffix string
		change func(path string) error
		want   string
	}{
		"database deleted":  {"", os.Remove, "waybill.db is gone"},
		"database replaced": {"", replace, "waybill.db was replaced"},
		"folder deleted":    {"", removeFolder, "waybill.db is gone"},
		"log deleted":       {"-wal", os.Remove, "waybill.db-wal was deleted or replaced"},
		"log replaced":      {"-wal", replace, "waybill.db-wal was deleted or replaced"},
		"index deleted":     {"-shm", os.Remove, "waybill.db-shm was deleted or replaced"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			st, path := newFile(t)
			tx, err := openRaw(t, path).BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.change(path + c.suffix); err != nil {
				t.Fatal(err)
			}
			expect := func(call string, err error) {
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("%s returned %v, want %q", call, err, c.want)
				}
			}
			_, err = st.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte("{}")})
			expect("Fire", err)
			if err := tx.Rollback(); err != nil {
				t.Fatal(err)
			}
			expect("FireAll", fire(t.Context(), st, 1))
			expect("Check", st.Check(t.Context()))
		})
	}
}

// The error advises a normal stop. Until then, owed deliveries go on, except where a second library could be the cause.
func TestCloseSavesTheCommitsOfADeletedLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		if err := fire(t.Context(), st, 20); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(path + "-wal"); err != nil {
			t.Fatal(err)
		}
		messages, err := claim(t.Context(), st, 5)
		if err == nil {
			err = takeAndAck(t.Context(), st, messages)
		}
		want := "20 15"
		if !modernc.OFDLockingEnabled() {
			want = "20 20"
		} else if err != nil {
			t.Fatal(err)
		}
		st.DB().SetMaxIdleConns(0)
		if _, err := st.DB().Exec(`CREATE TABLE orders (id)`); err == nil || !strings.Contains(err.Error(), "was deleted") {
			t.Errorf("a new connection must not begin a second log: %v", err)
		}
		if err := st.Close(); err != nil {
			t.Fatal(err)
		}
		const counts = `SELECT count(*) || ' ' || (SELECT count(*) FROM waybill_delivery) FROM waybill_event`
		if got := text(t, openRaw(t, path), counts); got != want {
			t.Errorf("events and owed deliveries: %s, want %s", got, want)
		}
	})
}

// SQLite itself deletes the log with the last connection, and keeps it next to the target of a link.
func TestLogIsNotLostInNormalUse(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first, path := newFile(t)
		link := filepath.Join(t.TempDir(), "link.db")
		if err := os.Symlink(path, link); err != nil {
			t.Fatal(err)
		}
		st := openFile(t, link, newRegistry())
		st.DB().SetMaxIdleConns(0)
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		if err := fire(t.Context(), st, 1); err != nil {
			t.Error(err)
		}
		if err := st.Check(t.Context()); err != nil {
			t.Error(err)
		}
		if err := st.DB().Close(); err != nil { // as programs with GORM do
			t.Fatal(err)
		}
		if _, err := os.Stat(path + "-wal"); !os.IsNotExist(err) {
			t.Errorf("a connection is still open: %v", err)
		}
		if err := st.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "database is closed") {
			t.Errorf("after Close: %v", err)
		}
	})
}

// wrappedDriver hides the types of the driver and of its connections, as otelsql does.
type wrappedDriver struct{}

func (wrappedDriver) Open(name string) (driver.Conn, error) {
	conn, err := new(modernc.Driver).Open(name)
	return struct{ driver.Conn }{conn}, err
}

// Programs with ent register the store's library under the name that other libraries use.
func init() { sql.Register("sqlite3", wrappedDriver{}) }

// strictDriver is another library that refuses surplus arguments.
type strictDriver struct{}

type strictConn struct{ driver.Conn }

type strictStmt struct{ driver.Stmt }

func (strictDriver) Open(name string) (driver.Conn, error) {
	conn, err := new(modernc.Driver).Open(name)
	return strictConn{conn}, err
}

func (c strictConn) Prepare(text string) (driver.Stmt, error) {
	statement, err := c.Conn.Prepare(strings.Replace(text, "PRAGMA compile_options", "SELECT 'OTHER'", 1))
	return strictStmt{statement}, err
}

func (strictStmt) NumInput() int { return 0 }

func init() { sql.Register("strict", strictDriver{}) }

func TestFireRecognizesALibraryThatCountsArguments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		db, err := sql.Open("strict", path)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		tx, err := db.Begin()
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		_, err = st.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte("{}")})
		if err == nil || !strings.Contains(err.Error(), "is of another SQLite library") {
			t.Errorf("got %v, want the error for another library", err)
		}
	})
}

// Package internal/test/sqlmodule tests another library.
func TestWrappedDriverIsNoSecondLibrary(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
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
	})
}
