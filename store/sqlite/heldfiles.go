package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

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
	target, err := filepath.EvalSymlinks(connector.path) // the log is beside it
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

// holder is the connector of Store.DB. The pool calls its Close, also if the program closes only the pool.
type holder struct{ *connector }

func (h holder) Close() error {
	h.files.closed.Store(true)
	if h.files.conn == nil {
		return nil
	}
	return h.files.conn.Close()
}
