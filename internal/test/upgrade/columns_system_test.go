//go:build system || soak

package upgrade_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// A program with a narrow role works on format 5, and uses the new columns without a restart.
func TestStep6BesideAnOpenProgram(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(5)
	relay, relayURL := services.PostgresRole(t, b.source)
	producer, producerURL := services.PostgresRole(t, b.source)
	narrow, narrowURL := services.PostgresRole(t, b.source)
	b.exec(fmt.Sprintf(`GRANT USAGE ON SCHEMA waybill TO %[1]s, %[2]s, %[3]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA waybill TO %[1]s; REVOKE UPDATE ON new.event FROM %[1]s;
		GRANT UPDATE (payload) ON new.event TO %[1]s; GRANT USAGE ON ALL SEQUENCES IN SCHEMA waybill TO %[1]s;
		GRANT INSERT ON new.incoming TO %[2]s; GRANT INSERT (name, payload) ON new.incoming TO %[3]s`, relay, producer, narrow))
	p := b.subscriberProgram()
	b.options.URL = relayURL
	p.start(10 * 365 * 24 * time.Hour)
	p.expect(arrivals{"subscriber planned": "1", "subscriber noted": "1 2", "subscriber incoming": "1 2"})
	table := incoming.TableOf(p.store)
	_, err := table.Retry(t.Context(), incoming.Filter{})
	b.must(err)
	rows, err := table.Rows(t.Context(), incoming.Filter{Failed: true})
	b.must(err)
	b.equal("failed rows", len(rows), 1)
	_, err = p.store.Replay(t.Context(), "subscriber", store.EventFilter{})
	b.must(err)

	b.exec(schema.Postgres("waybill").Steps(5)[0].SQL)
	due := recordedAt.AddDate(50, 0, 0)
	services.PostgresExec(t, producerURL, b.sql(insertDueSQL("due", due))+" RETURNING id, inserted_at")
	services.PostgresExec(t, narrowURL, b.sql(insertEntrySQL("new.incoming", "now", 1))+" RETURNING id")
	b.runUntil(p.store, func() bool { return b.rows("SELECT count(not_before) FROM new.event")[0] == "1" })
	b.equal("producers that can read payloads", b.rows(fmt.Sprintf(
		"SELECT count(*) FROM unnest('{%s,%s}'::text[]) AS r WHERE has_column_privilege(r, 'new.incoming', 'payload', 'SELECT')",
		producer, narrow)), []string{"0"})
}
