//go:build system || soak

package manual_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// TestQuickstarts builds and runs the programs of the pages, and places two orders.
func TestQuickstarts(t *testing.T) {
	t.Parallel()
	for page, variables := range map[string]func(*testing.T) []string{
		"quickstart.md":     func(t *testing.T) []string { return []string{shopInPostgres(t), ownRedis(t)} },
		"backends/river.md": func(t *testing.T) []string { return []string{shopInPostgres(t), "WAYBILL_BACKEND=river:"} },
		"mysql.md":          func(t *testing.T) []string { return []string{shopInMySQL(t), ownRedis(t)} },
		"sqlite.md":         func(*testing.T) []string { return []string{"WAYBILL_STORE=sqlite:shop.db"} },
	} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			address, err := loopback.Reserve()
			if err != nil {
				t.Fatal(err)
			}
			env := append(os.Environ(), variables(t)...)
			binary := buildPage(t, page, address)
			run := func(command string) string {
				cmd := exec.Command(binary, command)
				cmd.Dir, cmd.Env = filepath.Dir(binary), env
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v\n%s", command, err, out)
				}
				return string(out)
			}
			if page != "sqlite.md" {
				run("migrate")
			}
			program := exec.Command(binary)
			program.Dir, program.Env = filepath.Dir(binary), env
			shop, err := process.Start(program)
			if err != nil {
				t.Fatal(err)
			}
			defer shop.Kill()
			for _, email := range []string{"ada@example.com", "bob"} {
				poll.Until(t, "the shop accepts an order", func() bool {
					answer, err := http.PostForm("http://"+address+"/orders", url.Values{"email": {email}})
					if err != nil {
						return false
					}
					answer.Body.Close()
					return answer.StatusCode == http.StatusOK
				})
			}
			for _, line := range []string{"receipt for order 1 sent to ada@example.com", "the address has no @"} {
				poll.Until(t, line, func() bool { return strings.Contains(shop.Log(), line) })
			}
			poll.Until(t, "the status shows the retry", func() bool { return oneRetrying.MatchString(run("status")) })
			shop.Signal(syscall.SIGTERM)
			if !shop.Wait(time.Minute) || shop.Status() != 0 {
				t.Errorf("the program does not stop as it should:\n%s", shop.Log())
			}
		})
	}
}

var oneRetrying = regexp.MustCompile(`(?m)^mail.receipt +default +0 +0 +1 `)

func ownRedis(t *testing.T) string { return "REDIS_URL=" + services.OwnRedis(t).URL }

func shopInPostgres(t *testing.T) string {
	database := services.Postgres(t)
	createTable(t, database, "CREATE TABLE orders (id bigserial PRIMARY KEY, email text NOT NULL)")
	return "DATABASE_URL=" + database
}

// shopInMySQL runs the page's GRANT and CREATE TABLE, with a database and a user that belong to this test.
func shopInMySQL(t *testing.T) string {
	database := services.MySQL(t)
	user, address := services.MySQLUser(t, database)
	_, statements, _ := strings.Cut(sqlBlock.FindStringSubmatch(pages(t)["mysql.md"])[1], "GRANT")
	statements = strings.NewReplacer("'shop'@'localhost'", user, "shop.", "").Replace(statements)
	services.MySQLExec(t, database, "REVOKE ALL ON * FROM "+user+"; GRANT"+statements)
	return "DATABASE_URL=" + services.MySQLConfig(t, address).FormatDSN()
}

var changedLine = regexp.MustCompile(`(?m)^-(\t.*)\n\+(\t.*)$`)

// buildPage builds the quickstart's program with another address, and returns the path of the binary. A database's page
// has its own shop.go, and River's has a diff.
func buildPage(t *testing.T, page, address string) string {
	t.Helper()
	all := pages(t)
	files := goBlock.FindAllStringSubmatch(all["quickstart.md"], -1)
	mainFile, code := files[0][1], files[1][1]
	if _, section, found := strings.Cut(all[page], "\n## Quickstart\n"); found {
		code = goBlock.FindStringSubmatch(section)[1]
	}
	code = strings.ReplaceAll(code, "localhost:8080", address)
	_, diff, _ := strings.Cut(all[page], "### Run it")
	for _, line := range changedLine.FindAllStringSubmatch(diff, -1) {
		if !strings.Contains(code, line[1]) {
			t.Fatalf("%s changes a line that the quickstart lacks: %s", page, line[1])
		}
		code = strings.Replace(code, line[1], line[2], 1)
	}
	dir := t.TempDir()
	mainPath, shopPath, binary := filepath.Join(dir, "main.go"), filepath.Join(dir, "shop.go"), filepath.Join(dir, "shop")
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	// An overlay puts the program into this module, without a file in the checkout.
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{
		filepath.Join(here, "page", "main.go"): mainPath,
		filepath.Join(here, "page", "shop.go"): shopPath,
	}})
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string][]byte{mainPath: []byte(mainFile), shopPath: []byte(code), filepath.Join(dir, "overlay.json"): overlay} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-overlay", filepath.Join(dir, "overlay.json"), "-o", binary, "./page").CombinedOutput(); err != nil {
		t.Fatalf("build the program of %s: %v\n%s", page, err, out)
	}
	return binary
}

func createTable(t *testing.T, database, table string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), table); err != nil {
		t.Fatal(err)
	}
}
