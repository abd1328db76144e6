//go:build system || soak

package cli

import (
	"database/sql"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/web"
)

var readingCommands = []string{
	"status", "status --json", "list", "list --status owed", "list --status failed", "list --status scheduled",
	"list --status cancelled", "show 1", "show event 1", "show --payload ID=1", "errors --since 2020-01-01", "running",
	"receivers", "receivers --last-success", "lanes", "processes", "schedules", "incoming", "batches", "subscriptions",
	"limit", "migrate --status", "prune --older-than 1d --dry-run", "retry --receiver failed --dry-run",
	"cancel --all --dry-run", "replay --receiver pending --since 2020-01-01 --dry-run", "size --live --slots 1 --run 1s",
}

// The recordings were filled by earlier releases. Their rows lack the values that later formats have added.
func TestReadingWorksOnEachMigratedFormat(t *testing.T) {
	t.Parallel()
	recordings, _ := filepath.Glob("../internal/test/upgrade/testdata/format[2-9]/*.sql")
	later, _ := filepath.Glob("../internal/test/upgrade/testdata/format1[0-9]/*.sql")
	recordings = append(recordings, later...)
	if len(recordings) == 0 {
		t.Fatal("there are no recordings")
	}
	for _, path := range recordings {
		t.Run(filepath.Base(filepath.Dir(path))+"/"+filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			bubble.WallClock(t)
			b := setup(t, "receivers:\n- {key: pending, event: order, exec: ['true']}\n- {key: failed, event: order, exec: ['true']}\n")
			b.load(path)
			b.succeeds("migrate")
			for _, line := range readingCommands {
				if got := b.run(strings.Fields(line)...); got.status != 0 || strings.Contains(got.out, "is incomplete") {
					t.Errorf("%s: exit status %d: %s%s", line, got.status, got.out, got.err)
				}
			}
			b.readAllPages()
		})
	}
}

func (b *testBundle) noError(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// load replaces the bundle's store by a recorded one.
func (b *testBundle) load(recording string) {
	dump, err := os.ReadFile(recording)
	b.noError(err)
	switch filepath.Base(recording) {
	case "postgres.sql":
		b.store = services.Postgres(b.t)
		services.PostgresExec(b.t, b.store, string(dump))
	case "mysql.sql":
		b.store = services.MySQL(b.t)
		services.MySQLExec(b.t, b.store, string(dump))
	default:
		path := filepath.Join(b.folder, "recorded.db")
		b.store = "sqlite:" + path
		db, err := sql.Open("sqlite", path)
		b.noError(err)
		defer db.Close()
		_, err = db.Exec(string(dump))
		b.noError(err)
	}
}

// readAllPages gets each route of the API and its page. It goes back to the time of the recording, because the status
// reads more about recent work.
func (b *testBundle) readAllPages() {
	ctx, quiet := b.t.Context(), slog.New(slog.DiscardHandler)
	st, closeStore, err := wire.OpenStore(ctx, wire.StoreOptions{URL: b.store, Registry: waybill.NewRegistry("shop"), Logger: quiet})
	b.noError(err)
	defer closeStore()
	events, err := st.Events(ctx, store.EventFilter{Limit: 1})
	b.noError(err)
	st.(stores.Store).SetClockOffset(time.Until(events[0].RecordedAt) + 3*time.Minute)
	dashboard, err := web.New(web.Config{Store: st, Who: owner, Logger: quiet})
	b.noError(err)

	description, err := os.ReadFile("../web/openapi.yaml")
	b.noError(err)
	values := strings.NewReplacer("{id}", "1", "{lane}", "default")
	for _, route := range regexp.MustCompile(`(?m)^  /api(/[\w/{}]*):\n(?:    parameters.*\n)?    get:`).FindAllStringSubmatch(string(description), -1) {
		path := values.Replace(route[1])
		if path == "/receiver" {
			path += "?name=failed"
		}
		if path == "/schedule_keys" {
			path += "?schedule=unknown"
		}
		for _, path := range []string{path, "/api" + path} {
			answer := httptest.NewRecorder()
			dashboard.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
			mayBeMissing := strings.Contains(path, "/batch/") || strings.Contains(path, "/schedule_keys")
			isMissing := mayBeMissing && answer.Code == http.StatusNotFound
			if answer.Code != http.StatusOK && !isMissing {
				b.t.Errorf("%s: status %d: %.300s", path, answer.Code, answer.Body)
			}
		}
	}
}
