//go:build system || soak

package sqlmodule_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hibiken/asynq"
	amqp091 "github.com/rabbitmq/amqp091-go"
	gormsqlite "gorm.io/driver/sqlite" // registers mattn/go-sqlite3 as "sqlite3", and needs cgo
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/sqlite"
)

const secondLibrary = "another SQLite library"

// openSQLite returns a store and the warnings of Open.
func openSQLite(t *testing.T, path string) (st *sqlite.Store, warnings string) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	var log bytes.Buffer
	handler := slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
	st = must(sqlite.Open(t.Context(), path, reg, sqlite.Options{StandardTimes: true, Logger: slog.New(handler)}))
	t.Cleanup(func() { st.Close() })
	return st, log.String()
}

func TestTransactionOfSecondSQLiteLibrary(t *testing.T) {
	t.Parallel()
	for driver, refused := range map[string]bool{"sqlite3": true, "sqlite": false} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			ctx, path := t.Context(), filepath.Join(t.TempDir(), "shop.db")
			st, _ := openSQLite(t, path)
			tasks := must(waybillasynq.NewOutbox(st, must(asynq.ParseRedisURI(services.OwnRedis(t).URL)), asynq.Config{}))
			messages := must(waybillamqp.NewOutbox(st, "amqp://127.0.0.1")) // connects only in Run
			expect := func(call string, err error) {
				if (err != nil) != refused || (refused && !strings.Contains(err.Error(), secondLibrary)) {
					t.Errorf("%s returned %v", call, err)
				}
			}
			fireIn := func(tx waybill.Tx) {
				_, err := st.Fire(ctx, tx, orderPlaced{})
				expect("Fire", err)
				_, err = tasks.Enqueue(ctx, tx, asynq.NewTask("mail", nil))
				expect("Enqueue", err)
				expect("Publish", messages.Publish(ctx, tx, "", "mail", false, false, amqp091.Publishing{}))
			}
			pool := must(sql.Open(driver, path))
			defer pool.Close()
			tx := must(pool.Begin())
			fireIn(waybill.FromSQL(tx))
			_, err := st.WithTx(tx).FireAll(ctx, orderPlaced{})
			expect("FireAll", err)
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			for _, prepare := range []bool{false, true} {
				db := must(gorm.Open(gormsqlite.Dialector{Conn: pool}, &gorm.Config{PrepareStmt: prepare, Logger: logger.Discard}))
				if err := db.Transaction(func(tx *gorm.DB) error {
					fireIn(waybill.FromSQL(tx.Statement.ConnPool))
					return nil
				}); err != nil {
					t.Fatal(err)
				}
			}
			if refused {
				expectTrue(t, pool, "count(*) = 0 FROM waybill_event")
			} else {
				expectTrue(t, pool, "count(*) = 10 FROM waybill_event")
			}
		})
	}
}

// When the second library closes the file, it deletes the log that the store still writes to.
func TestMigrationWithSecondSQLiteLibrary(t *testing.T) {
	t.Parallel()
	for driver, harmful := range map[string]bool{"sqlite3": true, "sqlite": false} {
		path := filepath.Join(t.TempDir(), "shop.db")
		st, _ := openSQLite(t, path)
		pool := must(sql.Open(driver, path))
		must(pool.Exec(schema))
		pool.Close()
		_, fired := st.FireNow(t.Context(), orderPlaced{})
		for _, err := range []error{fired, st.Check(t.Context())} {
			if (err != nil) != harmful || (harmful && !strings.Contains(err.Error(), secondLibrary)) {
				t.Errorf("after a migration with %s: %v", driver, err)
			}
		}
	}
}

func TestOpenWarnsOfSecondSQLiteLibrary(t *testing.T) {
	t.Parallel()
	_, warnings := openSQLite(t, filepath.Join(t.TempDir(), "shop.db"))
	if !strings.Contains(warnings, secondLibrary) || !strings.Contains(warnings, "driver=sqlite3") {
		t.Errorf("the warnings are %q", warnings)
	}
	if _, warnings := openSQLite(t, ":memory:"); warnings != "" {
		t.Errorf("without a file, the warnings are %q", warnings)
	}
}

// placeWithGORM follows the advice of docs/sqlite-gorm.md.
func placeWithGORM(ctx context.Context, st *sqlite.Store, id int64) error {
	db, err := gorm.Open(gormsqlite.Dialector{Conn: st.DB()})
	if err != nil {
		return err
	}
	if err := migrateModels(db, &order{}); err != nil {
		return err
	}
	return db.Transaction(func(tx *gorm.DB) error {
		if _, err := st.Fire(ctx, waybill.FromSQL(tx.Statement.ConnPool), orderPlaced{ID: id}); err != nil {
			return err
		}
		return tx.Create(&order{ID: id}).Error
	})
}

func TestGORMOnSQLiteStore(t *testing.T) {
	t.Parallel()
	st, _ := openSQLite(t, filepath.Join(t.TempDir(), "shop.db"))
	if err := placeWithGORM(t.Context(), st, 1); err != nil {
		t.Fatal(err)
	}
	if err := placeWithGORM(t.Context(), st, 1); err == nil || !strings.Contains(err.Error(), "UNIQUE") {
		t.Errorf("the same order again: %v", err)
	}
	if err := errors.Join(placeWithGORM(t.Context(), st, 2), st.Check(t.Context())); err != nil {
		t.Error(err)
	}
	expectTrue(t, st.DB(), "count(*) = 2 AND (SELECT count(*) FROM shop_order) = 2 FROM waybill_event")
}
