// Package identity tells one store from another, so that a command that was printed for production can't change staging.
//
// The server's address won't do, because it changes with a failover, and differs between the paths to one server. So the
// migration writes a random id into table declaration. A copy has the same id, which is why the database's name counts too.
// It comes from the server, because a pooler can offer a database under any name. For SQLite it is the file's name without
// its folder, which containers can mount anywhere.
//
// The id is the row's name rather than its value, so that a copy of the rows into freshly migrated tables doesn't fail on
// the primary key. Those tables then have two ids, and the older one counts.
package identity

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// Identity says which store something is meant for.
type Identity struct {
	Namespace   string
	Database    string
	ID          string // empty if somebody has deleted its row, which leaves only the database's name to go by
	Fingerprint string // empty if it couldn't be read
}

// Of asks the database each time, because it can be restored or renewed while a dashboard is running. Even with an error,
// the result has the namespace. A role for monitoring may lack the grant on the table, which isn't an error.
func Of(ctx context.Context, st store.Store) (Identity, error) {
	read := func(r scan.Row, i *Identity) error { return r.Scan(&i.Database, &i.ID) }
	sql := feature.SQL(st.Tables())
	i, err := sqldb.FindOne(ctx, st.Tables(), "read the store's id", read, sql.read)
	i.Namespace = st.Info().Namespace
	switch {
	case sqldb.IsDenied(err):
		return i, nil
	case err != nil:
		return i, err
	case sql.nameOf != nil:
		i.Database = sql.nameOf(i.Database)
	}
	sum := sha256.Sum256([]byte(i.ID + " " + i.Database))
	for _, b := range sum[:6] {
		i.Fingerprint += string("bdfghjknpqrtvwxz"[b%16]) // consonants can't be mistaken for an id, or spell a word
	}
	return i, nil
}

// Flags returns the global flags that tie a command to the store. They include the default namespace, because in another
// shell, WAYBILL_NAMESPACE can name a different one.
func (i Identity) Flags() string {
	flags := "--namespace " + escape.Shell(i.Namespace)
	if i.Fingerprint != "" {
		flags += " --fingerprint " + i.Fingerprint
	}
	return flags
}

// FlagsOf is for the advice in an error or a log line, which has to get out even if the database has stopped answering.
func FlagsOf(ctx context.Context, st store.Store) string {
	i, _ := Of(ctx, st)
	return i.Flags()
}

// Renew gives a store a new id.
func Renew(ctx context.Context, db sqldb.Tables) error {
	id := declared.Fact{Kind: "store_id", Name: rand.Text()}
	if err := db.Write(ctx, sqldb.Exec(feature.SQL(db).forget), id.Add(db)); err != nil {
		return fmt.Errorf("give the store a new id: %w", err)
	}
	return nil
}
