//go:build system || soak

package sqlmodule_test

import (
	"database/sql"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlmodule/port"
	"github.com/waybill-go/waybill/waybilltest"
)

var codeBlock = regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$")

// section returns the text below a heading of a page, and its blocks of code.
func section(t *testing.T, page, heading string) (text string, blocks []string) {
	t.Helper()
	_, text, found := strings.Cut(string(must(os.ReadFile("../../../docs/"+page))), "# "+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	text, _, _ = strings.Cut(text, "\n#")
	for _, block := range codeBlock.FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, block[1])
	}
	return text, blocks
}

// expectExample fails unless a file has the first block of a section.
func expectExample(t *testing.T, file, page, heading string) {
	t.Helper()
	if _, blocks := section(t, page, heading); !strings.Contains(string(must(os.ReadFile(file))), blocks[0]) {
		t.Errorf("%s lacks the example of %s:\n%s", file, page, blocks[0])
	}
}

func run(t *testing.T, name string, args ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "TZ=Europe/Berlin")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return out
}

// withStandIn returns a copy of go.mod after the steps of the page.
func withStandIn(t *testing.T) (modfile string) {
	text, blocks := section(t, "sqlite-gorm.md", "If your program needs glebarez/sqlite")
	dir := t.TempDir()
	modfile = filepath.Join(dir, "shop.mod")
	if err := errors.Join(
		os.Mkdir(filepath.Join(dir, "go-sqlite"), 0o700),
		os.WriteFile(filepath.Join(dir, "go-sqlite/go.mod"), []byte(blocks[0]), 0o600),
		os.WriteFile(filepath.Join(dir, "go-sqlite/sqlite.go"), []byte(blocks[1]), 0o600),
		os.WriteFile(modfile, must(os.ReadFile("go.mod")), 0o600),
		os.WriteFile(filepath.Join(dir, "shop.sum"), must(os.ReadFile("go.sum")), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	replace := regexp.MustCompile(`go mod edit -replace (\S+)`).FindStringSubmatch(text)[1]
	run(t, "go", "mod", "edit", "-replace", strings.Replace(replace, "=.", "="+dir, 1), modfile)
	return modfile
}

// Each shop continues a file that its old driver has made: once with that driver, and once after the port.
func TestWhatAPortChangesForGORM(t *testing.T) {
	t.Parallel()
	bin := t.TempDir() + "/"
	run(t, "go", "build", "-o", bin, "./port/mattn", "./port/glebarez")
	run(t, "go", "build", "-o", bin, "-modfile", withStandIn(t), "./port/standin")
	report := func(old, program, mode string) (seen map[string]string) {
		path := filepath.Join(t.TempDir(), "shop.db")
		run(t, bin+old, "before", path)
		if err := json.Unmarshal(run(t, bin+program, mode, path), &seen); err != nil {
			t.Fatal(err)
		}
		return seen
	}
	page, _ := section(t, "sqlite-gorm.md", "What changes for GORM")
	named := map[string]string{ // each difference, with its words on the page
		"foreign_keys":                "| foreign keys |",
		"missing parent":              "| foreign keys |",
		"write beside a transaction":  "| a transaction takes the write lock |",
		"busy_timeout":                "| the wait for that lock |",
		"journal_mode":                "| `journal_mode` |",
		"synchronous":                 "| `synchronous` |",
		"locations":                   "| the `Location` of a time that is read |",
		"number in a column of times": "| a number in a `datetime` column |",
		"read EmptyBytes":             "| an empty `[]byte` is read as |",
		"stored NilBytes":             "| a nil `[]byte` is stored as |",
	}
	ofStore := []string{"foreign_keys", "missing parent", "write beside a transaction", "busy_timeout", "journal_mode", "locations"}
	for _, c := range []struct {
		old, program, mode string
		want               []string
	}{
		{"mattn", "mattn", "after", slices.Concat(ofStore, []string{"synchronous", "number in a column of times", "read EmptyBytes"})},
		{"glebarez", "standin", "after", slices.Concat(ofStore, []string{"stored NilBytes"})},
		{"glebarez", "standin", "own", []string{"journal_mode", "locations", "stored NilBytes"}},
	} {
		before, after := report(c.old, c.old, "before"), report(c.old, c.program, c.mode)
		if after["rows of a day"] != "2" || after["same unique key"] != gorm.ErrDuplicatedKey.Error() {
			t.Errorf("%+v: the rows of a day are %s, and a duplicate is %q", c, after["rows of a day"], after["same unique key"])
		}
		changed := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(name string) bool { return before[name] == after[name] })
		if slices.Sort(c.want); !slices.Equal(changed, c.want) {
			t.Errorf("%+v: the differences are %q (-before +after):\n%s", c, changed, cmp.Diff(before, after))
		}
		for _, name := range changed {
			if named[name] == "" || !strings.Contains(page, named[name]) {
				t.Errorf("the page does not name the difference %q", name)
			}
		}
	}
	expectExample(t, "port/mattn/main.go", "sqlite-gorm.md", "Translated errors")
}

// checkedCustomer is the next version of port.Customer.
type checkedCustomer struct {
	ID int64 `gorm:"check:id > 0"`
}

func (checkedCustomer) TableName() string { return "customers" }

// GORM drops a table to add a constraint to it.
func TestAutoMigrateKeepsChildRows(t *testing.T) {
	t.Parallel()
	for _, prepare := range []bool{false, true} {
		st := openSQLite(t, filepath.Join(t.TempDir(), "shop.db"))
		config := port.Config()
		config.PrepareStmt = prepare
		db := must(gorm.Open(gormsqlite.Dialector{Conn: st.DB()}, config))
		if err := errors.Join(
			db.AutoMigrate(&port.Customer{}, &port.Order{}),
			db.Create(&port.Customer{Orders: []port.Order{{}}}).Error,
			db.AutoMigrate(&checkedCustomer{}),
		); err != nil {
			t.Fatal(err)
		}
		expectTrue(t, st.DB(), "sql LIKE '%id > 0%' FROM sqlite_schema WHERE name = 'customers'")
		expectTrue(t, st.DB(), "count(*) = 1 FROM orders")
		must(st.DB().Exec(`DELETE FROM customers`))
		expectTrue(t, st.DB(), "count(*) = 0 FROM orders")
	}
}

func TestConvertStoredTimes(t *testing.T) {
	t.Parallel()
	old := must(sql.Open("sqlite", filepath.Join(t.TempDir(), "shop.db"))) // with the driver's default format
	defer old.Close()
	standard := waybilltest.SQLite(t, waybill.NewRegistry("shop")).DB()
	must(old.Exec(`CREATE TABLE orders (created_at datetime, want text)`))
	at := time.Date(2026, 12, 29, 9, 5, 2, 0, time.UTC)
	for _, value := range []any{
		nil, time.Time{}, time.Now(), at, at.Add(1), at.In(time.FixedZone("", -12600)), at.In(time.FixedZone("my zone", 3600)),
		"2026-12-29 09:05:02+01:00", "2026-12-29 09:05:02",
	} {
		var want any
		if err := standard.QueryRow(`SELECT ?`, value).Scan(&want); err != nil {
			t.Fatal(err)
		}
		must(old.Exec(`INSERT INTO orders VALUES (?, ?)`, value, want))
	}
	_, blocks := section(t, "sqlite.md", "Convert old times")
	for range 2 {
		must(old.Exec(blocks[0]))
		expectTrue(t, old, "count(*) = 9 AND count(date(created_at)) = 8 FROM orders WHERE created_at IS want")
	}
}
