package docs_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// TestQuickstarts builds and runs the programs of the pages, and places two orders.
func TestQuickstarts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		page, table string
		logs        []string
	}{
		{"quickstart.md", "CREATE TABLE orders (id bigserial PRIMARY KEY, email text NOT NULL)",
			[]string{"receipt for order 1 sent to ada@example.com", "the address has no @"}},
		{"from-river.md", "CREATE TABLE orders (id bigserial PRIMARY KEY)",
			[]string{"receipt for order 1", "warehouse notified of order 1", "receipt for order 2", "warehouse notified of order 2"}},
	} {
		t.Run(c.page, func(t *testing.T) {
			t.Parallel()
			address, err := services.FreeAddr()
			if err != nil {
				t.Fatal(err)
			}
			database := services.Postgres(t)
			createTable(t, database, c.table)
			env := append(os.Environ(), "DATABASE_URL="+database, "REDIS_URL="+services.OwnRedis(t).URL,
				"WAYBILL_STORE="+database, "WAYBILL_BACKEND=river:", asBridge+"=1")
			migrate := exec.Command(os.Args[0], "migrate")
			migrate.Env = env
			if out, err := migrate.CombinedOutput(); err != nil {
				t.Fatalf("migrate: %v\n%s", err, out)
			}
			program := exec.Command(buildPage(t, c.page, address))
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
			for _, line := range c.logs {
				poll.Until(t, line, func() bool { return strings.Contains(shop.Log(), line) })
			}
			shop.Signal(syscall.SIGTERM)
			if !shop.Wait(time.Minute) || shop.Status() != 0 {
				t.Errorf("the program does not stop as it should:\n%s", shop.Log())
			}
		})
	}
}

// buildPage builds the program of a page with another address. It returns its path.
func buildPage(t *testing.T, page, address string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var code string
	for _, block := range goBlock.FindAllStringSubmatch(string(text), -1) {
		if strings.HasPrefix(block[1], "package main\n") {
			code = strings.ReplaceAll(block[1], "localhost:8080", address)
		}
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
