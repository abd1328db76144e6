// Glebarez is a shop with glebarez/sqlite before its port. Its arguments are "before" and the file.
package main

import (
	"os"

	glebarez "github.com/glebarez/sqlite"
	"gorm.io/gorm"

	"github.com/waybill-go/waybill/internal/test/sqlmodule/port"
)

func main() { port.Report(port.Must(gorm.Open(glebarez.Open(os.Args[2]), port.Config()))) }
