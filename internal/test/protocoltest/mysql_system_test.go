//go:build system || soak

package protocoltest

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
)

func TestProtocolOnMySQL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		url := services.MySQL(t)
		app := services.MySQLPool(t, url)
		hurriedUser, hurriedURL := services.MySQLUser(t, url)
		n := 0
		check(t, checksOnServers, func(rt *rapid.T, ctx context.Context) {
			n++
			options := mysql.Options{Namespace: fmt.Sprintf("waybill_%d", n), Configure: services.MySQLDialer(t)}
			services.MigrateMySQL(t, url, options.Namespace)
			open := func(url string) *mysql.Store {
				st, err := mysql.Open(ctx, url, registry(), options)
				must(rt, err)
				rt.Cleanup(func() { must(t, st.Close()) })
				return st
			}
			st, hurried := open(url), open(hurriedURL)
			db := &database{store: st, hurried: hurried, concurrent: true, atOnce: atOnce}
			db.setClock = func(offset time.Duration) {
				st.SetClockOffset(offset)
				hurried.SetClockOffset(offset)
			}
			// The server still runs the last statement of a connection that the client has closed.
			db.quiet = func() error {
				err := hurried.Close()
				const query = `SELECT count(*) FROM ` + services.MySQLSessions + ` WHERE user = ?`
				for sessions := 1; sessions > 0 && err == nil; {
					err = app.QueryRowContext(ctx, query, hurriedUser).Scan(&sessions)
				}
				hurried = open(hurriedURL)
				db.hurried = hurried
				return err
			}
			db.produce = func(ctx context.Context, event any) (*sql.Tx, int64, error) {
				tx, err := app.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
				if err != nil {
					return nil, 0, err
				}
				// This read starts the snapshot.
				if _, err := tx.ExecContext(ctx, "SELECT count(*) FROM "+options.Namespace+"_delivery"); err != nil {
					return nil, 0, err
				}
				id, err := st.Fire(ctx, waybill.FromSQL(tx), event)
				return tx, id, err
			}
			scenario(rt, ctx, db)
		})
	})
}
