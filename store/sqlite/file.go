package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// prepareFile creates the file unless it exists. Several processes may call it at once.
func (d *database) prepareFile(ctx context.Context, connector *connector) (err error) {
	if err := createFile(d.path); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, max(d.timeout, rows.DefaultTimeout))
	defer cancel()
	if err := useWriteAheadLog(ctx, d.pool); err != nil {
		return err
	}
	d.library, err = libraryOf(ctx, d.pool)
	if err != nil {
		return err
	}
	d.warnOfOtherLibraries(ctx)
	return d.files.hold(ctx, connector)
}

// creating is locked until a new file is closed, because that ends all locks that this
// process has on it.
var creating sync.Mutex

// createFile creates an empty file that only its owner can read, unless the path exists.
// SQLite gives the same rights to the files that it creates next to it.
func createFile(path string) error {
	creating.Lock()
	defer creating.Unlock()
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return file.Close()
}

// useWriteAheadLog changes the file's journal mode, which it then keeps. SQLite does not
// wait for other processes here.
func useWriteAheadLog(ctx context.Context, pool *sql.DB) error {
	for {
		_, err := pool.ExecContext(ctx, "PRAGMA journal_mode = WAL")
		if err == nil || !isBusy(err) || !clock.Sleep(ctx, maxLockWait) {
			return err
		}
	}
}

// heldFiles are the database and its write-ahead log, as they were opened. SQLite does not notice
// when they are deleted or replaced, and keeps committing to files that no program can open again.
//
// SQLite itself deletes the log with the last connection. So one connection stays open until the
// pool is closed, and then any change of the files is a fault.
type heldFiles struct {
	conn   driver.Conn
	files  []heldFile
	closed atomic.Bool
}

type heldFile struct {
	path   string
	opened os.FileInfo
	isLog  bool
}

func (h *heldFiles) hold(ctx context.Context, connector *connector) (err error) {
	h.conn, err = connector.Connect(ctx)
	if err != nil {
		return err
	}
	// The first read opens the log.
	if _, err := h.conn.(driver.ExecerContext).ExecContext(ctx, `PRAGMA schema_version`, nil); err != nil {
		return err
	}
	target, err := filepath.EvalSymlinks(connector.path) // the log is next to it
	if err != nil {
		return err
	}
	files := []heldFile{{path: connector.path}, {path: target + "-wal", isLog: true}, {path: target + "-shm", isLog: true}}
	for i, file := range files {
		files[i].opened, err = os.Stat(file.path)
		if err != nil {
			return err
		}
	}
	h.files = files
	return nil
}

// check returns an error if a path no longer names the file that the connections use.
func (h *heldFiles) check() error {
	if h.closed.Load() {
		return nil // SQLite may have deleted the log
	}
	for _, file := range h.files {
		current, err := os.Stat(file.path)
		gone := errors.Is(err, fs.ErrNotExist)
		replaced := err == nil && !os.SameFile(current, file.opened)
		switch {
		case file.isLog && (gone || replaced):
			return fmt.Errorf("the write-ahead log %s was deleted or replaced, perhaps by another SQLite library in this "+
				"process: stop the program normally, because a kill loses the last commits (docs/sqlite.md)", file.path)
		case gone:
			return fmt.Errorf("the SQLite store %s is gone: stop the program and put the file back", file.path)
		case replaced:
			return fmt.Errorf("the SQLite store %s was replaced while it was open: stop all programs that use it, "+
				"and restore it again", file.path)
		}
	}
	return nil
}

// holder is the connector of Store.DB. The pool calls its Close, even if the program closes only the pool.
type holder struct{ *connector }

func (h holder) Close() error {
	h.files.closed.Store(true)
	if h.files.conn == nil {
		return nil
	}
	return h.files.conn.Close()
}

// Two SQLite libraries in one process do not see each other's locks, because the locks of a file
// belong to the process. So they write at the same time, and one deletes the write-ahead log of the
// other. The name or type of a driver does not identify its library, because programs wrap and rename
// drivers. The options with which SQLite was compiled do.

// library is the list of compile options of one copy of SQLite.
type library []string

// libraryOf does not read the file, so it takes no lock in the caller's transaction. It does not pass
// keepPrepared, because the driver of another library may refuse a surplus argument.
func libraryOf(ctx context.Context, from queries) (library, error) {
	var options []string
	err := eachRow(ctx, from, sqldb.Query(&options, scan.One[string], `PRAGMA compile_options`))
	return options, err
}

var errOtherLibrary = errors.New("the transaction is of another SQLite library, such as mattn/go-sqlite3, and two " +
	"libraries on one file lose commits: use Store.DB instead, including for GORM and migrations (docs/sqlite.md)")

// libraryProbe is an argument that every connection refuses, and those of this package with errOwnLibrary. Their compile
// options then need not be read, which would take 3 % of a delivery's CPU time (BenchmarkCPU).
type libraryProbe struct{}

var errOwnLibrary = errors.New("the connection is of this package")

// check returns an error if the transaction is of another library. The nil library accepts all.
func (l library) check(tx *sql.Tx) error {
	if l == nil {
		return nil
	}
	if _, err := tx.Exec(`SELECT 1`, libraryProbe{}); errors.Is(err, errOwnLibrary) {
		return nil
	}
	other, err := libraryOf(context.Background(), tx) // an interrupt could end the caller's transaction
	if err != nil {
		return fmt.Errorf("identify the SQLite library of the transaction: %w", err)
	}
	if !slices.Equal(l, other) {
		return errOtherLibrary
	}
	return nil
}

// otherDrivers are the names that other SQLite libraries register when they are imported.
var otherDrivers = []string{"sqlite3", "libsql"}

// warnOfOtherLibraries cannot refuse them, because the program may use them only for other files.
func (d *database) warnOfOtherLibraries(ctx context.Context) {
	for _, name := range otherDrivers {
		db, err := sql.Open(name, memory)
		if err != nil {
			continue // not registered
		}
		other, err := libraryOf(ctx, db) // fails for mattn/go-sqlite3 without cgo, which cannot open any file
		db.Close()
		if err == nil && !slices.Equal(d.library, other) {
			d.logger.WarnContext(ctx,
				"the program contains another SQLite library, which must never open this file: use Store.DB",
				"driver", name, "path", d.path)
		}
	}
}
