package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"sync"

	"github.com/waybill-go/waybill/internal/engine/clock"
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
// SQLite gives the same rights to the files that it creates beside it.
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
