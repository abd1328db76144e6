//go:build system || soak

package cli

import (
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill/internal/test/stores"
)

// Rows that were changed by hand fail no answer, and stop no action on the other rows.
func TestDamagedRows(t *testing.T) {
	const receivers = "receivers: [{key: crm, event: e, max_attempts: 1, exec: ['false']}]"
	onEachStore(t, receivers, func(t *testing.T, b *testBundle, db *stores.Database) {
		dialect := stores.Pick(db, map[string]*strings.Replacer{
			"postgres": strings.NewReplacer("FAR", "'30000-01-01'", "LIST", "'{{a},{b}}'", "PAYLOAD", `'"\u0000"'`),
			"mysql":    strings.NewReplacer("FAR", "900000000000000000", "LIST", "'['", "PAYLOAD", "'{'"),
			"sqlite":   strings.NewReplacer("FAR", "900000000000000000", "LIST", "'['", "PAYLOAD", "'{'"),
		})
		b.backend = "local:"
		for i := range 5 {
			if i == 4 { // the last delivery stays pending
				b.run("relay", "--once")
			}
			b.succeeds("fire", "e", "--payload", `{"id":7}`)
		}
		// SQLite would otherwise refuse to delete the event.
		db.Exec(stores.Pick(db, map[string]string{"postgres": "", "mysql": "", "sqlite": "PRAGMA foreign_keys = off;"}) + dialect.Replace(`
			DELETE FROM #event WHERE id = 1;
			UPDATE #event SET payload = PAYLOAD, headers = '[1]', causation_id = 1 WHERE id = 2;
			UPDATE #event SET occurred_at = FAR WHERE id = 3;
			UPDATE #history SET ended_at = FAR WHERE event_id = 3;
			UPDATE #delivery SET available_at = FAR, due_at = FAR;
			INSERT INTO #pause VALUES ('old', '', FAR, 'ann', 'by hand', FAR, '');
			INSERT INTO #process VALUES ('odd', 'relay', '', FAR, FAR, LIST, LIST, 0, 0, '', '[1]')`))
		for _, command := range []string{
			"list", "status", "errors", "receivers", "show delivery 1", "show delivery 2 --show-payload", "show event 2 --show-payload",
			"show delivery 3", "show delivery 5", "show --payload id=7",
		} {
			for _, format := range []string{"", " --json"} {
				if got := b.run(strings.Fields(command + format)...); got.status != 0 || !strings.Contains(got.out, "crm") {
					t.Errorf("%s%s: %+v", command, format, got)
				}
			}
		}
		for _, command := range []string{"processes", "lanes", "running"} {
			b.succeeds(command)
			b.succeeds(command, "--json")
		}
		if got := b.run("retry", "--receiver", "crm"); !strings.Contains(got.out, "retried: 3\n") {
			t.Errorf("retry: %+v", got)
		}
	})
}
