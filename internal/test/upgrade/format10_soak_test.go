//go:build soak

package upgrade_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The command bridge of 0.12.0 and that of today take turns, before and after the migration. Their user only has the
// grants from before it. Neither release may report any trouble.
func TestCommandsAreQuietOnFormats9And10(t *testing.T) {
	released, current := release.Build(t, lastOfFormat9, "cmd/bridge"), release.Build(t, release.Checkout, "cmd/bridge")
	onTheWallClock(t, func(b *testBundle) {
		destination := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		b.Cleanup(destination.Close)
		file := filepath.Join(b.TempDir(), "receivers.yaml")
		b.must(os.WriteFile(file, fmt.Appendf(nil, "receivers: [{key: plain, event: entry.made, http: '%s'}]", destination.URL), 0o600))
		url := b.options.URL
		b.command(nil, released, "migrate", "--store", url)
		if b.kind != "sqlite" {
			_, url = b.userOfFormat9()
		}
		flags := []string{"--store", url, "--receivers", file, "--backend", "local:"}

		b.expectQuietCommands(released, flags)
		b.expectQuietCommands(current, flags)
		b.equal("the migration has changed the tables", b.migrate(), b.kind != "sqlite") // it migrates when it is opened
		b.expectQuietCommands(current, flags)
		b.expectQuietCommands(released, flags)
	})
}

// userOfFormat9 gives a new user the manual's grants for relays and workers, on the tables that exist.
func (b *testBundle) userOfFormat9() (name, url string) {
	const rights = "GRANT SELECT, INSERT, UPDATE, DELETE ON "
	if b.kind == "postgres" {
		name, url = services.PostgresRole(b, b.source)
		b.exec(rights + "ALL TABLES IN SCHEMA waybill TO " + name)
		b.exec("GRANT USAGE ON SCHEMA waybill TO " + name + "; GRANT USAGE ON ALL SEQUENCES IN SCHEMA waybill TO " + name)
		return name, url
	}
	name, url = services.MySQLUser(b, b.source)
	b.exec("REVOKE ALL ON * FROM " + name)
	for _, table := range b.rows("SHOW TABLES") {
		b.exec(rights + table + " TO " + name)
	}
	return name, url
}

// expectQuietCommands delivers an event, and runs the commands that scripts and probes use.
func (b *testBundle) expectQuietCommands(bridge string, flags []string) {
	b.Helper()
	admin, err := loopback.Reserve()
	b.must(err)
	running, err := process.Start(exec.Command(bridge, slices.Concat(flags, []string{"run", "--admin", admin})...))
	b.must(err)
	b.Cleanup(running.Kill)
	poll.Until(b, "the process is ready", func() bool {
		response, err := http.Get("http://" + admin + "/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
	b.exec(insertEntrySQL("new.incoming", "a", 1))
	poll.Until(b, "the event is delivered", func() bool {
		return b.rows("SELECT (SELECT count(*) FROM new.incoming) + (SELECT count(*) FROM new.delivery)")[0] == "0"
	})
	hasWarning := func(log string) bool { return strings.Contains(log, "WARN") || strings.Contains(log, "ERROR") }
	for _, command := range []string{"status --check", "migrate --status", "schedules", "receivers", "prune --older-than 1h --yes"} {
		output, err := exec.Command(bridge, slices.Concat(flags, strings.Fields(command))...).CombinedOutput()
		if err != nil || hasWarning(string(output)) {
			b.Errorf("bridge %s has reported trouble: %v: %s", command, err, output)
		}
	}
	running.Signal(syscall.SIGTERM)
	if !running.Wait(time.Minute) || running.Status() != 0 || hasWarning(running.Log()) {
		b.Errorf("bridge run has reported trouble: %s", running.Log())
	}
}
