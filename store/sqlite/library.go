package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"modernc.org/sqlite"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// library is the list of compile options of one copy of SQLite. The name or type of a driver does not identify its
// library, because programs wrap and rename drivers.
type library []string

// libraryOf does not read the file, so it takes no lock in the caller's transaction. It does not pass
// keepPrepared, because the driver of another library may refuse a surplus argument.
func libraryOf(ctx context.Context, from queries) (library, error) {
	var options []string
	err := eachRow(ctx, from, sqldb.Query(&options, scan.One[string], `PRAGMA compile_options`))
	return options, err
}

var errOtherLibrary = errors.New("the transaction is of another SQLite library, such as mattn/go-sqlite3: " +
	"begin it on Store.DB instead, which you can also give to GORM (docs/sqlite.md)")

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

var errRival = errors.New("another SQLite library in this process, such as mattn/go-sqlite3, has opened the store's " +
	"file, and two libraries would corrupt it: use Store.DB instead, including for GORM and migrations (docs/sqlite-gorm.md)")

// hasRival reports whether another library in this process is using the files. A library opens the index of the
// write-ahead log once for all its connections, so a second descriptor of that file reveals a second library.
func (h *heldFiles) hasRival() bool {
	return len(h.files) > 0 && countDescriptors(h.files[len(h.files)-1]) > 1
}

// refuseRival stops the store for good once another library has opened its file, unless that library can see our
// locks, as on Linux (locks_linux.go). It would be too strict to refuse every program that contains one, because GORM's
// driver imports mattn/go-sqlite3 even if it is given Store.DB. A commit that has passed this check can still overlap
// with that library's first write.
func (h *heldFiles) refuseRival() error {
	if sqlite.OFDLockingEnabled() {
		return nil
	}
	err := h.check() // a library that has come and gone has deleted the log
	if h.hasRival() {
		err = errRival
	}
	if err != nil {
		h.refused.CompareAndSwap(nil, &err)
	}
	return h.refusal()
}

// refusal returns what refuseRival has found. It lasts, because a library that closes the file takes our locks with it.
func (h *heldFiles) refusal() error {
	if err := h.refused.Load(); err != nil {
		return *err
	}
	return nil
}
