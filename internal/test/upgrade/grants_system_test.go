//go:build system || soak

package upgrade_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// These are the grants that the manual gave for format 4, to a worker and to a program that only fires.
const grantsOfFormat4 = `
GRANT USAGE ON SCHEMA shop TO %[1]s, %[2]s;
GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA shop TO %[1]s;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO %[1]s;
GRANT SELECT ON shop.event, shop.version TO %[2]s;
GRANT INSERT ON shop.event, shop.delivery TO %[2]s;
GRANT USAGE ON SEQUENCE shop.event_id_seq TO %[2]s`

func TestRolesOfFormat4CanUseSubscriptionsAndIncomingRows(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(4)
	workerRole, workerURL := services.PostgresRole(t, b.source)
	apiRole, apiURL := services.PostgresRole(t, b.source)
	b.options.Namespace = "shop"
	b.exec("ALTER SCHEMA waybill RENAME TO shop; CREATE PUBLICATION everything FOR ALL TABLES")
	b.exec(fmt.Sprintf(grantsOfFormat4, workerRole, apiRole))

	writer, err := b.db.Begin() // step 5 must not wait for it
	b.must(err)
	defer writer.Rollback()
	_, err = writer.Exec("LOCK TABLE shop.event, shop.delivery, shop.history, shop.version IN ROW EXCLUSIVE MODE")
	b.must(err)
	b.exec(schema.Postgres("shop").Steps(4)[0].SQL)
	b.must(writer.Rollback())
	b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{true, false})

	p := b.subscriberProgram()
	b.options.URL = workerURL
	p.store = b.open()
	p.expect(arrivals{})
	b.fireEntry(b.openAPI(apiURL), "noted", 1)
	services.PostgresExec(t, apiURL, insertEntrySQL("shop.incoming", "incoming", 1))
	p.expect(arrivals{"subscriber noted": "1", "subscriber incoming": "1"})
}

// Step 6 adds columns, which grants on single columns don't cover by themselves.
func TestRolesOfFormat5CanUseDueTimes(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(5)
	relay, relayURL := services.PostgresRole(t, b.source)
	producer, producerURL := services.PostgresRole(t, b.source)
	narrow, narrowURL := services.PostgresRole(t, b.source)
	b.exec(fmt.Sprintf(`GRANT USAGE ON SCHEMA waybill TO %[1]s, %[2]s, %[3]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA waybill TO %[1]s; REVOKE UPDATE ON new.event FROM %[1]s;
		GRANT UPDATE (payload) ON new.event TO %[1]s; GRANT USAGE ON ALL SEQUENCES IN SCHEMA waybill TO %[1]s;
		GRANT INSERT ON new.incoming TO %[2]s; GRANT INSERT (name, payload) ON new.incoming TO %[3]s`, relay, producer, narrow))
	b.migrate()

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

	due := recordedAt.AddDate(50, 0, 0)
	services.PostgresExec(t, producerURL, b.sql(insertDueSQL("due", due))+" RETURNING id, inserted_at")
	services.PostgresExec(t, narrowURL, b.sql(insertEntrySQL("new.incoming", "now", 1))+" RETURNING id")
	b.runUntil(p.store, func() bool { return b.rows("SELECT count(not_before) FROM new.event")[0] == "1" })
	b.equal("producers that can read payloads", b.rows(fmt.Sprintf(
		"SELECT count(*) FROM unnest('{%s,%s}'::text[]) AS r WHERE has_column_privilege(r, 'new.incoming', 'payload', 'SELECT')",
		producer, narrow)), []string{"0"})
}

// The roles have the grants of postgres.md.
func TestStep10ExtendsTheGrantsOfEachRole(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(9)
	const all = "DELETE INSERT SELECT UPDATE"
	roles := map[string][]string{} // the rights on each table
	for grants, want := range map[string][]string{
		"SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA waybill": {all, all},
		"SELECT ON ALL TABLES IN SCHEMA waybill":                         {"SELECT", "SELECT"},
		"INSERT, UPDATE (unique_key_2) ON new.delivery":                  {all, ""},
		"INSERT ON new.incoming":                                         {"", ""},
	} {
		role, _ := services.PostgresRole(t, b.source)
		b.exec("GRANT " + grants + " TO " + role)
		roles[role] = want
	}
	b.migrate()
	for role, want := range roles {
		for i, table := range tablesOfFormat10 {
			b.equal("rights on "+table, b.rightsOf(role, table), want[i])
		}
	}
}

// rightsOf returns a PostgreSQL role's privileges on a table, in alphabetical order.
func (b *testBundle) rightsOf(role, table string) string {
	return strings.Join(b.query(fmt.Sprintf(`SELECT privilege FROM unnest('{SELECT,INSERT,UPDATE,DELETE,TRUNCATE}'::text[]) AS privilege
		WHERE has_table_privilege('%s', 'new.%s', privilege)`, role, table)), " ")
}

// userWithTableGrants gives a new user the manual's grants for relays and workers, on the tables that exist. That user
// may not migrate.
func (b *testBundle) userWithTableGrants() (name, url string) {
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

// Programs often call Migrate when they start, even if another user owns the tables. In MySQL, this user doesn't get any
// grant on the tables that the migration adds, and must be able to deliver with only those that the changelog asks for.
func TestUserWhoMayNotMigrate(t *testing.T) {
	onOlderTables(t, func(b *testBundle) {
		owner := b.options.URL
		name, user := b.userWithTableGrants()
		isFormat1 := b.inspect().Format == 1
		rows, definitions := b.allRows(), b.definitions()
		b.options.URL = user
		b.says(b.migrateError(), "run `bridge migrate` as")
		b.says(b.openError(), "format", "run `bridge migrate`")
		b.equal("rows", b.allRows(), rows)
		b.equal("definitions", b.definitions(), definitions)

		b.options.URL = owner
		b.migrate()
		if isFormat1 { // its migration replaces the tables, and their grants with them
			_, user = b.userWithTableGrants()
		} else if b.kind == "mysql" {
			b.exec("GRANT SELECT, INSERT, UPDATE, DELETE ON waybill_declaration TO " + name)
			b.grantTablesOfFormat12(name)
		}
		b.options.URL = user
		b.equal("the user's migration has changed something", b.migrate(), false)
		b.works()
	})
}

// Any producer can put that sequence behind by choosing an id, so it must not keep programs from starting.
func TestRoleThatMayNotRepairTheSequenceOfIncoming(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres")
	b.migrate()
	b.exec(insertEntrySQL("new.incoming", "copied", 1) + "; ALTER TABLE new.incoming ALTER id RESTART")
	logger, log := logtest.New()
	_, b.options.URL = b.userWithTableGrants()
	b.options.Logger = logger
	b.equal("the migration has changed something", b.migrate(), false)
	log.Want(t, 1, "level=WARN", "run `bridge migrate` as their owner")
	b.must(b.openError())

	b.fireEntry(b.open(), "fired", 1)
	b.exec("ALTER TABLE new.event ALTER id RESTART")
	b.says(b.migrateError(), "run `bridge migrate` as the owner")
}

// MySQL hides the tables and columns for which a user doesn't have a grant. That must not make current tables seem old.
func TestNarrowGrantsOfMySQL(t *testing.T) {
	t.Parallel()
	for name, more := range map[string]string{
		"only what Fire needs":      "",
		"the incoming table":        "INSERT, SELECT ON new.incoming",
		"a table without a column":  "DELETE ON new.history",
		"single columns of a table": "SELECT (receiver, outcome) ON new.history",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, "mysql")
			b.migrate()
			user, url := services.MySQLUser(t, b.source)
			b.exec("REVOKE ALL ON * FROM " + user)
			for _, grant := range []string{
				"SELECT ON new.version", "SELECT ON new.subscription", "SELECT, INSERT ON new.event", "SELECT, INSERT ON new.delivery", more,
			} {
				if grant != "" {
					b.exec("GRANT " + grant + " TO " + user)
				}
			}
			b.options.URL = url
			b.equal("the migration has changed something", b.migrate(), false)
			_, err := b.open().FireAll(t.Context(), newEvent)
			b.must(err)
			b.equal("deliveries", b.rows("SELECT receiver FROM new.delivery"), []string{"new"})
		})
	}
}

func TestStep11ExtendsTheGrantsOfEachRole(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(10)
	roles := map[string]string{} // the rights on the table declaration
	for grants, want := range map[string]string{
		"SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA waybill": "DELETE INSERT SELECT UPDATE",
		"SELECT ON ALL TABLES IN SCHEMA waybill":                         "SELECT",
		"DELETE ON new.history":                                          "INSERT SELECT",
		"INSERT, UPDATE (unique_key_2) ON new.delivery":                  "SELECT",
		"INSERT ON new.incoming":                                         "SELECT",
	} {
		role, _ := services.PostgresRole(t, b.source)
		b.exec("GRANT " + grants + " TO " + role)
		roles[role] = want
	}
	b.migrate()
	for role, want := range roles {
		b.equal("rights", b.rightsOf(role, "declaration"), want)
	}
}
