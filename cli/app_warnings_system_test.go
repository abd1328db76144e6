//go:build system || soak

package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
)

func TestLineBreakAfterURL(t *testing.T) {
	b := setup(t, oneReceiver)
	file := b.store
	b.store, b.backend = "", b.backend+"\r\n"
	t.Setenv("WAYBILL_LANE", "default, mail,\n")
	t.Setenv("WAYBILL_STORE", services.Postgres(t)+"&pool_max_conns=2\n")
	b.succeeds("migrate")
	if got := b.succeeds("relay", "--once").err; !strings.Contains(got, "?pool_max_conns") {
		t.Errorf("no warning of the larger pool: %q", got)
	}
	t.Setenv("WAYBILL_STORE", file+"\n")
	b.succeeds("fire", "x", "--payload", "1")

	// An empty file under the clean name would hide the deliveries of this one.
	path := strings.TrimPrefix(file, "sqlite:")
	if err := os.Rename(path, path+"\n"); err != nil {
		t.Fatal(err)
	}
	if got := b.run("relay", "--once"); got.status != 2 || !strings.Contains(got.err, "ends with a space or a line break") {
		t.Errorf("with a line break in the file's name: %+v", got)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("the command has created an empty file")
	}
}

func TestSettingsWithoutEffect(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	misspelled := b.file("more.yaml", "receivers: [{key: b, event: x, exec: [sh]}]\nlanes: {mial: {queue_lease: 1m}}")
	for line, want := range map[string]string{
		"relay --once --log-level WARNING --log-format JSON": "",
		"relay --once --keep Forever":                        "",
		"relay --once --receivers " + misspelled:             "lane mial",
		"relay --once --backend " + b.backend + "&db=1&db=2": "?db",
	} {
		// miniredis has no command CONFIG, which causes one more warning.
		if got := b.succeeds(strings.Fields(line)...).err; strings.Count(got, "\n")-strings.Count(got, "cannot read the maxmemory-policy") != min(1, len(want)) || !strings.Contains(got, want) {
			t.Errorf("%s: log %q, want a warning of %q", line, got, want)
		}
	}
}
