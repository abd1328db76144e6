//go:build system || soak

package upgrade_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/services"
)

// createAppsTable creates a table of the application, with a row that a prune of batches would delete.
func (b *testBundle) createAppsTable(name string) {
	columns, longAgo := "id integer PRIMARY KEY, ended_at bigint", "1"
	if b.kind == "postgres" {
		b.exec("CREATE SCHEMA IF NOT EXISTS waybill")
		columns, longAgo = "id serial PRIMARY KEY, ended_at timestamptz", "'2001-01-01'"
	}
	b.exec("CREATE TABLE new." + name + " (" + columns + ", version integer)")
	b.exec("INSERT INTO new." + name + " VALUES (7, " + longAgo + ", 2)")
}

// followRemedy renames what an error lists, and expects the next migration to succeed.
func (b *testBundle) followRemedy(err error) {
	b.Helper()
	b.says(err, "not Waybill's", "other name")
	for _, found := range regexp.MustCompile(`(table|view|index|sequence) (?:waybill_)?(\w+)`).FindAllStringSubmatch(err.Error(), -1) {
		switch kind, name := found[1], found[2]; {
		case b.kind == "postgres":
			b.exec(fmt.Sprintf("ALTER %s new.%s RENAME TO my_%[2]s", kind, name))
		case kind == "table":
			b.exec(fmt.Sprintf("ALTER TABLE new.%s RENAME TO new.my_%[1]s", name))
		default:
			b.exec("DROP " + kind + " new." + name)
		}
	}
	if strings.Contains(err.Error(), "--print") {
		b.exec(b.stepsAfter(0))
	} else {
		b.migrate()
	}
	b.equal("further changes", b.migrate(), false)
}

func (b *testBundle) stepsAfter(format int) string {
	steps, err := wire.Steps(b.options, format)
	b.must(err)
	return schema.Script(steps)
}

func TestClashAtTheFirstInstall(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		names := []string{"delivery", "batch", "version"}
		if b.kind == "sqlite" {
			names = []string{"delivery", "Batch", "schema"}
		}
		for _, name := range names {
			b.createAppsTable(name)
		}
		b.exec("CREATE VIEW new.schedule AS SELECT 1 AS id")
		before := b.definitions()
		b.says(b.openError(), append(strings.Fields(strings.ToLower(strings.Join(names, " "))), "view ", "choose another namespace")...)
		err := b.migrateError()
		b.equal("definitions", b.definitions(), before)

		b.options.Namespace = "other"
		b.migrate()
		b.options.Namespace = ""
		b.followRemedy(err)
		b.must(b.openError())
	})
}

// MySQL had all its tables from the first step on, until those of TestClashWithATableOfFormat10.
func TestClashWithEveryLaterTable(t *testing.T) {
	onOlderStores(t, func(b *testBundle) {
		b.load(2)
		later := regexp.MustCompile(`CREATE TABLE IF NOT EXISTS "?waybill"?.(\w+)`).FindAllStringSubmatch(b.stepsAfter(2), -1)
		for _, table := range later {
			b.createAppsTable(table[1])
		}
		before := b.definitions()
		err := b.migrateError()
		b.equal("definitions", b.definitions(), before)
		for _, table := range later {
			b.says(err, table[1], "repeat the migration")
			b.equal("rows of "+table[1], b.rows("SELECT id FROM new."+table[1]), []string{"7"})
		}
		b.followRemedy(err)
	})
}

func TestClashLeavesTheApplicationsSequenceAndPolicies(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(6)
	b.createAppsTable("batch")
	b.exec("ALTER TABLE new.batch ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
	role, url := services.PostgresRole(t, b.source)
	b.exec("GRANT USAGE ON SCHEMA waybill TO " + role + "; GRANT ALL ON ALL TABLES IN SCHEMA waybill TO " + role)
	b.says(b.migrateError(), "table batch, sequence batch_id_seq and index batch_pkey exist")
	b.options.URL = url
	err := b.openError()
	b.says(err, "run `bridge migrate`")
	if strings.Contains(err.Error(), "row-level") {
		t.Errorf("the error blames the application's policies: %v", err)
	}
	b.equal("next id", b.rows("SELECT nextval('new.batch_id_seq')"), []string{"1"})
}

func TestClashWithAnIndex(t *testing.T) {
	onOlderStores(t, func(b *testBundle) {
		b.load(6).createAppsTable("orders")
		index := map[string]string{"postgres": "batch_ended", "sqlite": "waybill_batch_ended"}[b.kind]
		b.exec("CREATE INDEX " + index + " ON new.orders (ended_at)")
		b.says(b.migrateError(), "index "+index+" exists")
		b.followRemedy(b.migrateError())
	})
}

// The printed SQL can't check names, and earlier releases didn't.
func TestClashThatAMigrationHasOverlooked(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.createAppsTable("batch")
		steps, err := wire.Steps(b.options, 0)
		b.must(err)
		for _, step := range steps {
			_, err = b.db.Exec(step.SQL)
			b.must(err)
			if strings.Contains(step.SQL, "batch_member (") {
				break
			}
		}
		b.followRemedy(b.openError())
		b.must(b.openError())
		b.equal("rows", b.rows("SELECT id FROM new.my_batch"), []string{"7"})
	})
}

// MySQL only lists the columns for which a user has a grant, and DELETE applies to no column.
func TestHiddenColumnsAreNoClash(t *testing.T) {
	t.Parallel()
	b := setup(t, "mysql")
	b.migrate()
	user, url := services.MySQLUser(t, b.source)
	b.exec("REVOKE ALL ON * FROM " + user)
	for table, grant := range map[string]string{
		"version": "SELECT", "event": "SELECT, INSERT", "delivery": "SELECT, INSERT", "subscription": "SELECT",
		"incoming": "INSERT (payload)", "schedule": "SELECT (name)", "tally": "DELETE",
	} {
		b.exec("ALTER TABLE new." + table + " COMMENT = 'owned by the platform team'")
		b.exec("GRANT " + grant + " ON new." + table + " TO " + user)
	}
	b.options.URL = url
	b.must(b.openError())
}
