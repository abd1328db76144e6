package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Database returns the size of the tables, as InnoDB estimates it.
func (d *database) Database(ctx context.Context) (store.Database, error) {
	var size []int64
	if err := d.Read(ctx, d.readSize(&size)); err != nil {
		return store.Database{}, fmt.Errorf("read the size of the database: %w", err)
	}
	return store.Database{Bytes: size[0]}, nil
}

func (d *database) readSize(into *[]int64) sqldb.Statement {
	return sqldb.Query(into, scan.One, `
SELECT COALESCE(sum(data_length + index_length), 0) FROM information_schema.tables
 WHERE table_schema = DATABASE() AND table_name IN ('`+strings.Join(d.namespace.Tables(), "', '")+`')`)
}
