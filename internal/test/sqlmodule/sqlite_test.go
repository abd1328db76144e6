//go:build system || soak

package sqlmodule_test

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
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

func openSQLite(t *testing.T, path string) *sqlite.Store {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	st := must(sqlite.Open(t.Context(), path, reg, sqlite.Options{Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(func() { st.Close() })
	return st
}

func TestTransactionOfSecondSQLiteLibrary(t *testing.T) {
	t.Parallel()
	for driver, refused := range map[string]bool{"sqlite3": true, "sqlite": false} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			ctx, path := t.Context(), filepath.Join(t.TempDir(), "shop.db")
			st := openSQLite(t, path)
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
		st := openSQLite(t, path)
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

func expectRefusal(t *testing.T, call string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), secondLibrary) {
		t.Errorf("%s returned %v, want the error for another library", call, err)
	}
}

// A program has added the store, but still opens the file with GORM's own driver.
func TestStoreLeavesTheFileToASecondLibrary(t *testing.T) {
	t.Parallel()
	for _, setup := range []string{"GORM first", "store first", "GORM doesn't keep connections"} {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			ctx, path := t.Context(), filepath.Join(t.TempDir(), "shop.db")
			openGORM := sync.OnceValue(func() *gorm.DB {
				return must(gorm.Open(gormsqlite.Open(path), &gorm.Config{Logger: logger.Discard}))
			})
			if setup == "GORM first" {
				openGORM()
			}
			st := openSQLite(t, path)
			prepared := must(st.DB().Prepare(`DELETE FROM waybill_event`))
			db := openGORM()
			pool := must(db.DB())
			defer pool.Close()
			if setup == "GORM doesn't keep connections" {
				pool.SetMaxIdleConns(0)
			}
			if err := db.AutoMigrate(&order{}); err != nil {
				t.Fatal(err)
			}

			_, err := st.FireNow(ctx, orderPlaced{})
			expectRefusal(t, "FireNow", err)
			expectRefusal(t, "Check", st.Check(ctx))
			_, err = st.Now(ctx)
			expectRefusal(t, "a query", err)
			_, err = st.DB().Exec(`DELETE FROM waybill_event`)
			expectRefusal(t, "Exec", err)
			_, err = prepared.Exec()
			expectRefusal(t, "a prepared statement", err)

			var requests sync.WaitGroup
			requests.Go(func() {
				for range 100 {
					_, _ = st.FireNow(ctx, orderPlaced{})
				}
				st.Close()
			})
			for id := range int64(200) {
				if id == 100 {
					requests.Wait()
				}
				if err := db.Create(&order{ID: id + 1}).Error; err != nil {
					t.Error(err)
					break
				}
			}
			requests.Wait()

			// What a kill would leave behind.
			copied := t.TempDir()
			run(t, "cp", "-R", filepath.Dir(path)+"/.", copied)
			after := openSQLite(t, filepath.Join(copied, "shop.db")).DB()
			expectTrue(t, after, "integrity_check = 'ok' FROM pragma_integrity_check")
			expectTrue(t, after, "count(*) = 200 FROM shop_order")
		})
	}
}

func TestOpenRefusesAFileThatASecondLibraryUses(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	openSQLite(t, path).Close()
	pool := must(sql.Open("sqlite3", path))
	defer pool.Close()
	must(pool.Exec(schema))
	_, err := sqlite.Open(t.Context(), path, waybill.NewRegistry("shop"))
	expectRefusal(t, "Open", err)
	if _, err := os.Stat(path + "-wal"); err != nil {
		t.Errorf("the other library has lost its log: %v", err)
	}
}

func TestCommitIsRefusedOnceASecondLibraryHasTheFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	st := openSQLite(t, path)
	tx := must(st.DB().Begin())
	must(st.Fire(t.Context(), waybill.FromSQL(tx), orderPlaced{}))
	pool := must(sql.Open("sqlite3", path))
	defer pool.Close()
	must(pool.Exec(schema))
	expectRefusal(t, "Commit", tx.Commit())
	expectTrue(t, pool, "integrity_check = 'ok' FROM pragma_integrity_check")
	expectTrue(t, pool, "count(*) = 0 FROM waybill_event")
}

// This program contains mattn/go-sqlite3.
func TestSafeUsesOfTheFileAreNotRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	exec := func(driver, path, statement string) {
		pool := must(sql.Open(driver, path))
		t.Cleanup(func() { pool.Close() })
		must(pool.Exec(statement))
	}
	exec("sqlite", path, `CREATE TABLE early (id)`)
	st := openSQLite(t, path)
	for _, use := range []struct {
		name string
		use  func()
	}{
		{"another file", func() { exec("sqlite3", path+"2", `PRAGMA journal_mode = WAL; CREATE TABLE cache (id)`) }},
		{"a pool of the same library", func() { exec("sqlite", path, `CREATE TABLE late (id)`) }},
		{"a second store", func() { must(openSQLite(t, path).FireNow(t.Context(), orderPlaced{})) }},
		{"a closed store", func() { openSQLite(t, path).Close() }},
		{"a backup", func() { must(st.DB().Exec(`VACUUM INTO ?`, path+".bak")) }},
		{"another process", func() { run(t, "cp", path+"-shm", path+".copy") }},
	} {
		use.use()
		_, err := st.FireNow(t.Context(), orderPlaced{})
		if err := errors.Join(err, st.Check(t.Context())); err != nil {
			t.Errorf("after %s: %v", use.name, err)
		}
	}
}

// placeWithGORM follows the advice of docs/sqlite-gorm.md.
func placeWithGORM(ctx context.Context, st *sqlite.Store, id int64) error {
	db, err := gorm.Open(gormsqlite.Dialector{Conn: st.DB()})
	if err != nil {
		return err
	}
	if err := db.AutoMigrate(&order{}); err != nil {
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
	st := openSQLite(t, filepath.Join(t.TempDir(), "shop.db"))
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
