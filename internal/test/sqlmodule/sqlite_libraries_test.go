//go:build system || soak

package sqlmodule_test

import (
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
	modernc "modernc.org/sqlite"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

// A program has added the store, but still opens the file with GORM's own driver.
func TestGORMKeepsItsOwnLibrary(t *testing.T) {
	t.Parallel()
	for _, setup := range []string{"GORM first", "store first", "GORM doesn't keep connections"} {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "shop.db")
			openGORM := sync.OnceValue(func() *gorm.DB {
				// The timeout is long, so that the test doesn't depend on the machine's speed.
				db := must(gorm.Open(gormsqlite.Open(path+"?_busy_timeout=600000"), &gorm.Config{Logger: logger.Discard}))
				t.Cleanup(func() { must(db.DB()).Close() })
				if setup == "GORM doesn't keep connections" {
					must(db.DB()).SetMaxIdleConns(0)
				}
				if err := db.AutoMigrate(&order{}); err != nil {
					t.Error(err)
				}
				return db
			})
			if setup == "GORM first" {
				openGORM()
			}
			st := openSQLite(t, path)
			const each = 300
			var work sync.WaitGroup
			for writer := range int64(2) {
				work.Go(func() {
					for range each {
						if _, err := st.FireNow(t.Context(), orderPlaced{}); err != nil {
							t.Error(err)
							return
						}
					}
				})
				work.Go(func() {
					for id := range int64(each) {
						if err := openGORM().Create(&order{ID: 1 + 2*id + writer}).Error; err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			work.Wait()

			// The store closes first, and another process comes and goes.
			if err := st.Close(); err != nil {
				t.Error(err)
			}
			run(t, "python3", "-c", `import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
db.execute("SELECT * FROM shop_order").fetchall()
db.close()`, path)
			if err := openGORM().Create(&order{ID: 2*each + 1}).Error; err != nil {
				t.Error(err)
			}

			copied := t.TempDir() // what a kill would leave behind
			run(t, "cp", "-R", filepath.Dir(path)+"/.", copied)
			after := openSQLite(t, filepath.Join(copied, "shop.db")).DB()
			expectTrue(t, after, "integrity_check = 'ok' FROM pragma_integrity_check")
			expectTrue(t, after, "count(*) = "+strconv.Itoa(2*each+1)+" FROM shop_order")
			expectTrue(t, after, "count(*) = "+strconv.Itoa(2*each)+" FROM waybill_event")
		})
	}
}

func TestLibrariesSeeEachOthersWriteLock(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	st := openSQLite(t, path)
	expectLocked := func(who string, pool *sql.DB) {
		if _, err := pool.Exec(`PRAGMA busy_timeout = 0; CREATE TABLE late (id)`); err == nil ||
			!strings.Contains(err.Error(), "locked") {
			t.Errorf("a write of %s returned %v, want the error for a locked database", who, err)
		}
	}
	tx := must(st.DB().Begin())
	must(st.Fire(t.Context(), waybill.FromSQL(tx), orderPlaced{}))
	for range 2 { // closing the file must not end the store's locks
		other := must(sql.Open("sqlite3", path))
		expectLocked("the other library", other)
		other.Close()
	}
	if err := errors.Join(tx.Commit(), st.Check(t.Context())); err != nil {
		t.Fatal(err)
	}

	other := must(sql.Open("sqlite3", path+"?_txlock=immediate"))
	defer other.Close()
	expectTrue(t, other, "count(*) = 1 FROM waybill_event")
	defer must(other.Begin()).Rollback()
	expectLocked("the store", st.DB())
}

// withPOSIXLocks repeats the test in a process that has the locks of macOS, and returns true in that process.
func withPOSIXLocks(t *testing.T) bool {
	const variable = "WAYBILL_TEST_POSIX_LOCKS"
	if os.Getenv(variable) != "" {
		must(modernc.OFDLocking(false))
		return true
	}
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"=1")
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
	return false
}

func expectRefusal(t *testing.T, call string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), secondLibrary) {
		t.Errorf("%s returned %v, want the error for another library", call, err)
	}
}

// A program has added the store, but still opens the file with GORM's own driver.
func TestStoreLeavesTheFileToASecondLibrary(t *testing.T) {
	if !withPOSIXLocks(t) {
		return
	}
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
			expectRefusal(t, "Check", bridge.Check(ctx, st, local.New()))
			_, err = st.DB().Exec(`DELETE FROM waybill_event`)
			expectRefusal(t, "Exec", err)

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
	if !withPOSIXLocks(t) {
		return
	}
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
	if !withPOSIXLocks(t) {
		return
	}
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
	if !withPOSIXLocks(t) {
		return
	}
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
