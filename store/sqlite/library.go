package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/store/internal/scan"
)

// Two SQLite libraries in one process do not see each other's locks, because the locks of a file
// belong to the process. So they write at the same time, and one deletes the write-ahead log of the
// other. The name or type of a driver does not identify its library, because programs wrap and rename
// drivers. The options with which SQLite was compiled do.

// library is the list of compile options of one copy of SQLite.
type library []string

// libraryOf does not read the file, so it takes no lock in the caller's transaction.
func libraryOf(ctx context.Context, from queries) (library, error) {
	return collect(ctx, from, scan.One[string], `PRAGMA compile_options`)
}

var errOtherLibrary = errors.New("the transaction is of another SQLite library, such as mattn/go-sqlite3, and two " +
	"libraries on one file lose commits: use Store.DB instead, also for GORM and for migrations (docs/sqlite.md)")

// check returns an error if the transaction is of another library. The nil library accepts all.
func (l library) check(tx *sql.Tx) error {
	if l == nil {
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
