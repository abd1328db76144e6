// Package sql_test runs the producers of this folder, which are not written in Go.
package sql_test

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

type order struct {
	ID    int64
	Email string
}

const email = `o'neil+"ü"@example.com`

func TestPsql(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t)
	expectOrder(t, url, order{1, email}, func() { psql(t, url, "-v", "email="+email, "-f", "order.sql") })
}

func TestTrigger(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t)
	expectOrder(t, url, order{2, "ada@example.com"}, func() {
		psql(t, url, "-f", "trigger.sql")
		psql(t, url, "-c", "BEGIN; INSERT INTO orders (email) VALUES ('bob@example.com'); ROLLBACK")
		psql(t, url, "-c", "INSERT INTO orders (email) VALUES ('ada@example.com')")
	})
}

func TestPython(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	expectOrder(t, "sqlite:"+path, order{1, email}, func() { run(t, "python3", "order.py", path, email) })
}

// The role has only the grants of the page.
func TestStatementsOfTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/other-languages.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	short, withAllColumns, grants := blocks[0][1], blocks[1][1], blocks[2][1]
	url := services.Postgres(t)
	role, roleURL := services.PostgresRole(t, url)
	expectOrder(t, url, order{ID: 7}, func() {
		psql(t, url, "-c", strings.ReplaceAll(grants, "shop_python", role))
		psql(t, roleURL, "-c", withAllColumns, "-c", short)
	})
	psql(t, url, "-c", `DO $$ BEGIN ASSERT EXISTS (SELECT FROM waybill.event WHERE dedupe_key = 'order-7-paid'); END $$`)
}

func psql(t *testing.T, url string, args ...string) {
	t.Helper()
	run(t, "psql", append([]string{"-X", "-v", "ON_ERROR_STOP=1", "-d", url}, args...)...)
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// expectOrder calls produce while a relay and a worker run. Their receiver must get only this order.
func expectOrder(t *testing.T, url string, want order, produce func()) {
	t.Helper()
	received := make(chan order, 10)
	reg := waybill.NewRegistry()
	waybill.Declare[order](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, o order) error {
		received <- o
		return nil
	})
	options := wire.StoreOptions{URL: url, Registry: reg, Logger: slog.New(slog.DiscardHandler)}
	if _, err := wire.Migrate(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	st, closeStore, err := wire.OpenStore(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	defer closeStore()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: options.Logger}) }()

	produce()
	poll.Until(t, "the order", func() bool { return len(received) > 0 })
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := <-received; got != want || len(received) > 0 {
		t.Errorf("got %+v and %d more, want only %+v", got, len(received), want)
	}
}
