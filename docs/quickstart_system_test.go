//go:build system || soak

package docs_test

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
	for _, page := range []string{"quickstart.md", "backends/river.md"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			address, err := loopback.Reserve()
			if err != nil {
				t.Fatal(err)
			}
			database := services.Postgres(t)
			createTable(t, database, "CREATE TABLE orders (id bigserial PRIMARY KEY, email text NOT NULL)")
			queue := "WAYBILL_BACKEND=river:"
			if page == "quickstart.md" {
				queue = "REDIS_URL=" + services.OwnRedis(t).URL
			}
			env := append(os.Environ(), "DATABASE_URL="+database, queue)
			binary := buildPage(t, page, address)
			migrate := exec.Command(binary, "migrate")
			migrate.Env = env
			if out, err := migrate.CombinedOutput(); err != nil {
				t.Fatalf("migrate: %v\n%s", err, out)
			}
			program := exec.Command(binary)
			program.Env = env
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
			shop.Signal(syscall.SIGTERM)
			if !shop.Wait(time.Minute) || shop.Status() != 0 {
				t.Errorf("the program does not stop as it should:\n%s", shop.Log())
			}
		})
	}
}

var changedLine = regexp.MustCompile(`(?m)^-(\t.*)\n\+(\t.*)$`)

// buildPage builds the quickstart's program with another address, and with the lines that a page's diff changes.
// It returns the path of the binary.
func buildPage(t *testing.T, page, address string) string {
	t.Helper()
	all := pages(t)
	code := strings.ReplaceAll(goBlock.FindStringSubmatch(all["quickstart.md"])[1], "localhost:8080", address)
	for _, line := range changedLine.FindAllStringSubmatch(all[page], -1) {
		if !strings.Contains(code, line[1]) {
			t.Fatalf("%s changes a line that the quickstart lacks: %s", page, line[1])
		}
		code = strings.Replace(code, line[1], line[2], 1)
	}
	dir := t.TempDir()
	source, binary := filepath.Join(dir, "main.go"), filepath.Join(dir, "shop")
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	// An overlay puts the program into this module, without a file in the checkout.
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(here, "page", "main.go"): source}})
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string][]byte{source: []byte(code), filepath.Join(dir, "overlay.json"): overlay} {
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
