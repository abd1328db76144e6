package truth

import (
	"context"
	"database/sql"
	"net"
	"path/filepath"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/sqlite"
)

// database is that of one scenario.
type database struct {
	open func(*waybill.Registry) connection
	pool *sql.DB
	url  func() string // for a command; call it under the lock commandLine
}

type connection interface {
	store.Store
	FireNow(ctx context.Context, event any) (int64, error)
	Close() error
}

func newSQLite(t *testing.T) database {
	path := filepath.Join(t.TempDir(), "shop.db")
	return database{
		open: func(reg *waybill.Registry) connection {
			return sqlitetest.File(t, path, reg, sqlite.Options{NotifyInterval: tick})
		},
		pool: sqlitetest.File(t, path, waybill.NewRegistry("shop")).DB(),
		url:  func() string { return "sqlite:" + path },
	}
}

func newMySQL(t *testing.T) database {
	address := services.MigratedMySQL(t, "waybill")
	options := mysql.Options{NotifyInterval: tick, Logger: quiet, Configure: services.MySQLDialer(t)}
	open := func(reg *waybill.Registry) connection {
		st, err := mysql.Open(t.Context(), address, reg, options)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { st.Close() })
		return st
	}
	// A command takes only a DSN. So that has a network which nothing else uses, and which works in simulated time.
	url := func() string {
		config := services.MySQLConfig(t, address)
		config.Net = "tcp4"
		dsn := config.FormatDSN()
		if err := options.Configure(config); err != nil {
			t.Fatal(err)
		}
		driver.RegisterDialContext(config.Net, func(ctx context.Context, address string) (net.Conn, error) {
			return config.DialFunc(ctx, config.Net, address)
		})
		return dsn
	}
	return database{open: open, pool: services.MySQLPool(t, address), url: url}
}
