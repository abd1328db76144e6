package upgrade_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

const incomingColumns = "id, name, payload, version, headers, dedupe_key, correlation_id, occurred_at, inserted_at, error, retry_at"

func insertDueSQL(key string, due time.Time) string {
	return fmt.Sprintf(`INSERT INTO new.incoming (name, payload, due_at) VALUES ('entry.made', '{"Key":%q,"N":1}', '%s')`,
		key, due.UTC().Format(time.RFC3339Nano))
}

// SQLite creates the table of incoming rows again.
func TestFormat5KeepsRowsAndSequence(t *testing.T) {
	onBothStores(t, func(b *testBundle) {
		b.load(5).exec(insertEntrySQL("new.incoming", "deleted", 1))
		last := b.rows("SELECT max(id) + 1 FROM new.incoming")
		b.exec("DELETE FROM new.incoming WHERE id = (SELECT max(id) FROM new.incoming)")
		all := func() [][]string { return append(b.allRows(), b.rows("SELECT "+incomingColumns+" FROM new.incoming")) }
		want := all()
		b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{true, false})
		b.equal("rows", all(), want)
		b.equal("the next id", b.rows(insertEntrySQL("new.incoming", "next", 1)+" RETURNING id"), last)
	})
}

func TestApplicationsTriggerOutlastsTheMigration(t *testing.T) {
	t.Parallel()
	b := setup(t, "sqlite").load(5)
	b.exec(`CREATE TABLE orders (id INTEGER PRIMARY KEY); CREATE TRIGGER placed AFTER INSERT ON orders
		BEGIN INSERT INTO waybill_incoming (name, payload) VALUES ('placed', '{}'); END`)
	b.migrate()
	b.exec("INSERT INTO orders VALUES (7)")
	b.equal("rows", b.rows("SELECT count(*) FROM new.incoming WHERE name = 'placed'"), []string{"1"})
}

func TestLastStepKeepsItsColumnsWhenRepeated(t *testing.T) {
	onBothStores(t, func(b *testBundle) {
		b.load(5).migrate()
		b.exec(insertDueSQL("due", recordedAt.AddDate(50, 0, 0)) + "; UPDATE new.delivery SET cancelled_at = due_at")
		all := func() [][]string {
			return [][]string{b.rows("SELECT * FROM new.incoming"), b.rows("SELECT * FROM new.delivery")}
		}
		want := all()
		b.exec("ALTER TABLE new.event DROP COLUMN not_before")
		b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{true, false})
		b.equal("rows", all(), want)
	})
}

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
	table := port.Of(p.store)
	_, err := table.RetryIncoming(t.Context(), port.IncomingFilter{})
	b.must(err)
	rows, err := table.IncomingRows(t.Context(), port.IncomingFilter{Failed: true})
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

// The rows of testdata/format6/due.go are due in 2040.
func TestFormat6(t *testing.T) {
	onBothStores(t, func(b *testBundle) {
		b.load(6).migrate()
		b.expectNewDefinitions()
		p := b.subscriberProgram()
		p.got = arrivals{}
		p.start(10 * 365 * 24 * time.Hour)
		b.runUntil(p.store, func() bool {
			return b.rows("SELECT count(*) FROM new.delivery WHERE receiver = 'subscriber'")[0] == "3"
		})
		b.equal("early arrivals", p.got, arrivals{})
		afterTheRecording(p.store)
		p.expect(arrivals{"subscriber planned": "1", "subscriber noted": "1", "subscriber incoming": "1"})
	})
}
