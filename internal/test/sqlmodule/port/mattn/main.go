// Mattn is a shop with GORM's own driver for SQLite. Its arguments are "before" or "after" the port, and the file.
package main

import (
	"context"
	"os"

	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlmodule/port"
	"github.com/waybill-go/waybill/store/sqlite"
)

func main() {
	path := os.Args[2]
	if os.Args[1] == "before" {
		port.Report(port.Must(gorm.Open(gormsqlite.Open(path), port.Config())))
		return
	}
	st := port.Must(sqlite.Open(context.Background(), path, waybill.NewRegistry("shop")))
	defer st.Close()
	port.Report(port.Must(gorm.Open(dialector{gormsqlite.Dialector{Conn: st.DB()}}, port.Config())))
}

type dialector struct{ gormsqlite.Dialector }

func (dialector) Translate(err error) error {
	if failure, ok := err.(interface{ Code() int }); ok {
		switch failure.Code() {
		case 1555, 2067: // a primary key, a unique index
			return gorm.ErrDuplicatedKey
		case 787:
			return gorm.ErrForeignKeyViolated
		}
	}
	return err
}
