package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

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

// hasRival reports whether the program contains another library that works.
func (l library) hasRival(ctx context.Context) bool {
	return slices.ContainsFunc(otherDrivers, func(name string) bool {
		db, err := sql.Open(name, memory)
		if err != nil {
			return false // not registered
		}
		defer db.Close()
		other, err := libraryOf(ctx, db) // fails for mattn/go-sqlite3 without cgo, which cannot open any file
		return err == nil && !slices.Equal(l, other)
	})
}

// rivalWatch stops the store once another library has opened its file, which leaves that library as the only writer.
//
// It would be too strict to refuse every program that contains one, because GORM's driver imports mattn/go-sqlite3
// even if it is given Store.DB. But a library opens the index of the write-ahead log (the file that ends in -shm) once
// for all its connections, so a second descriptor of that file in this process reveals a second library.
//
// A commit that has passed the check can still overlap with that library's first write. A nil rivalWatch finds nothing.
type rivalWatch struct {
	index heldFile

	mu    sync.Mutex
	opens openEvents // saves the count while nobody opens a file, because a server can have thousands of descriptors
	found error      // stays, because a library that closes the file takes our locks with it
}

var errRival = errors.New("another SQLite library in this process, such as mattn/go-sqlite3, has opened the store's " +
	"file, and two libraries would corrupt it: use Store.DB instead, including for GORM and migrations (docs/sqlite-gorm.md)")

func watchForRival(index heldFile) *rivalWatch {
	return &rivalWatch{index: index, opens: watchOpens(filepath.Dir(index.path))}
}

// check is cheap enough for every statement.
func (w *rivalWatch) check() error { return w.look(false) }

// checkFully counts the descriptors in any case, because the kernel reports an open just before its descriptor exists.
func (w *rivalWatch) checkFully() error { return w.look(true) }

func (w *rivalWatch) look(always bool) error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.found == errRival || !(w.opens.happened() || always) {
		return w.found
	}
	if countDescriptors(w.index) > 1 {
		w.found = errRival
	} else if w.found == nil {
		w.found = w.index.check() // a library that has come and gone has deleted it
	}
	return w.found
}

func (w *rivalWatch) close() {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.opens.close()
	}
}
