package identity

import (
	"path/filepath"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// statements are the texts for one database.
type statements struct {
	read   string // returns the database and the id
	forget string // deletes all ids

	nameOf func(database string) string `sql:"optional"` // for a database that read returns as a path
}

var feature = sqldb.NewFeature("the store's id",
	statementsFor(`current_database()::text`, `waybill.declaration`, nil),
	statementsFor(`DATABASE()`, `waybill_declaration`, nil),
	statementsFor(`(SELECT file FROM pragma_database_list WHERE name = 'main')`, `waybill_declaration`, filepath.Base))

func statementsFor(database, table string, nameOf func(string) string) *statements {
	ids := ` FROM ` + table + ` WHERE kind = 'store_id'`
	return &statements{
		read:   `SELECT ` + database + `, COALESCE((SELECT name` + ids + ` ORDER BY declared_at, name LIMIT 1), '')`,
		forget: `DELETE` + ids,
		nameOf: nameOf,
	}
}
