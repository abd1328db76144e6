//go:build system || soak

// Package recipes_test runs the examples of docs/recipes.md on each store.
package recipes_test

import (
	"context"
	"database/sql"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

type testBundle struct {
	*testing.T
	store store.Store
	db    *sql.DB
}

var shared = stores.Options{Shared: true, Conns: 20}

// setup opens a store, and delivers until the end of the test.
func setup(t *testing.T, db *stores.Database, reg *waybill.Registry) *testBundle {
	b := &testBundle{T: t, store: db.Open(reg)}
	b.db = db.SQL()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() {
		ended <- bridge.Run(ctx, b.store, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return b
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestPageHasTheExamplesThatRun(t *testing.T) {
	page := string(must(os.ReadFile("../../../../docs/recipes.md")))
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllStringSubmatch(page, -1)
	files := []string{"publish_test.go", "publish_test.go", "chain_test.go", "debounce_test.go", "priority_test.go", "job_test.go"}
	if len(blocks) != len(files) {
		t.Fatalf("the page has %d examples, want %d", len(blocks), len(files))
	}
	for i, file := range files {
		if !strings.Contains(string(must(os.ReadFile(file))), blocks[i][1]) {
			t.Errorf("example %d of the page differs from the one in %s", i+1, file)
		}
	}
}
