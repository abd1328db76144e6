package sqlite

import (
	"context"
	"database/sql"

	"modernc.org/sqlite"
)

// tempFilesWork reports whether SQLite can create the temporary files that large sorts and
// savepoints need. A container often has no folder for them. Memory is only the second choice,
// because the application's VACUUM would then copy the whole database into it.
func tempFilesWork(ctx context.Context) bool {
	// A database without a name moves to a temporary file when it is larger than its cache.
	db := sql.OpenDB(source{driver: new(sqlite.Driver), name: ""})
	defer db.Close()
	_, err := db.ExecContext(ctx, `PRAGMA cache_size = 1; CREATE TABLE probe AS SELECT zeroblob(50000)`)
	return err == nil
}
