package stores

import (
	"database/sql"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// MySQL returns a database of [services.MigratedMySQL].
func MySQL(t testing.TB, opts ...Options) *Database {
	t.Helper()
	db := newDatabase(t, "mysql", opts)
	d := &mysqlDriver{db: db, address: services.MigratedMySQL(t, db.Namespace)}
	d.app = services.MySQLPool(t, d.address, "multiStatements=true") // for Exec
	db.driver, db.Prefix = d, db.Namespace+"_"
	return db
}

var numberedParameter = regexp.MustCompile(`\$\d+`)

// asMySQL adapts the parameters and the backslashes of standard SQL.
func asMySQL(text string) string {
	return numberedParameter.ReplaceAllString(strings.ReplaceAll(text, `\`, `\\`), "?")
}

type mysqlDriver struct {
	db      *Database
	address string
	app     *sql.DB
}

func (d *mysqlDriver) open(reg *waybill.Registry) Store {
	db := d.db
	db.t.Helper()
	options := mysql.Options{
		Namespace: db.Namespace, Keep: db.Keep, Timeout: db.Timeout, Logger: db.Logger, Configure: services.MySQLDialer(db.t),
	}
	if bubble.Inside(db.t) && !db.RealPolling { // by default, each simulated hour would cost 72,000 statements
		options.NotifyInterval = time.Second
	}
	st, err := mysql.Open(db.t.Context(), d.address, reg, options)
	db.check(err)
	db.t.Cleanup(func() { db.check(st.Close()) })
	return st
}

func (d *mysqlDriver) url() string { return d.address }

func (d *mysqlDriver) sql() *sql.DB { return d.app }

func (*mysqlDriver) withTx(st store.Store, tx *sql.Tx) store.Store {
	return st.(*mysql.Store).WithTx(waybill.FromSQL(tx))
}

func (*mysqlDriver) timeLiteral(at time.Time) string { return strconv.FormatInt(at.UnixMicro(), 10) }
