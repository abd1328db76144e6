// Standin is a shop with glebarez/sqlite after its port. It needs the stand-in module of docs/sqlite-gorm.md.
// Its arguments are "after" or "own", for a pool that it opens itself, and the file.
package main

import (
	"context"
	"os"

	glebarez "github.com/glebarez/sqlite"
	"gorm.io/gorm"

	"github.com/waybill-go/waybill"
	_ "github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/test/sqlmodule/port"
	"github.com/waybill-go/waybill/store/sqlite"
	_ "github.com/waybill-go/waybill/waybilltest"
)

func main() {
	ctx, path := context.Background(), os.Args[2]
	st := port.Must(sqlite.Open(ctx, path, waybill.NewRegistry("shop")))
	defer st.Close()
	var dialector gorm.Dialector = glebarez.Dialector{Conn: st.DB()}
	if os.Args[1] == "own" {
		dialector = glebarez.Open(path + "?_time_format=sqlite&_pragma=busy_timeout(5000)")
	}
	db := port.Must(gorm.Open(dialector, port.Config()))

	tx := db.Begin() // Fire refuses the transaction of a second library
	port.Must(st.Fire(ctx, waybill.FromSQL(tx.Statement.ConnPool), waybill.Event{Name: "started", Payload: []byte(`{}`)}))
	port.Must(0, tx.Commit().Error)
	port.Report(db)
}
