//go:build system || soak

package upgrade_test

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

var tablesOfFormat12 = []string{"unmatched", "old_name"}

// recordFinding adds a row to table missed, as earlier releases did, for a new event of a service. The event has the
// time of the recording, and so does the row.
func (b *testBundle) recordFinding(id int, event, service, kind, receiver string, isConfirmed bool) {
	b.Helper()
	uid, overriding := fmt.Sprintf("'00000000-0000-4000-8000-%012d'", id), ""
	if b.kind == "postgres" {
		overriding = "OVERRIDING SYSTEM VALUE"
	}
	b.exec(fmt.Sprintf(`INSERT INTO new.event (id, uid, name, version, payload, service, recorded_at, correlation_id) %s
		SELECT %d, %s, '%s', 1, payload, NULLIF('%s', ''), recorded_at, correlation_id FROM new.event WHERE id = 1`,
		overriding, id, uid, event, service))
	b.exec(fmt.Sprintf(`INSERT INTO new.missed (receiver, kind, event_id, event, recorded_at, confirmed)
		SELECT '%s', '%s', id, name, recorded_at, %t FROM new.event WHERE id = %d`, receiver, kind, isConfirmed, id))
}

func (b *testBundle) recordEachKindOfFinding() {
	b.exec("DELETE FROM new.missed")
	b.recordFinding(101, "typo", "shop", "unmatched", "", true)
	b.recordFinding(102, "typo", "shop", "unmatched", "", true)
	b.recordFinding(103, "typo", "crm", "unmatched", "", true)
	b.recordFinding(104, "grüße", "", "missed", "mail", true)
	b.recordFinding(105, "entry", "", "unordered", "ledger", true)
	b.recordFinding(106, "pruned", "", "missed", "mail", true)
	b.recordFinding(107, "viewed", "shop", "expected", "", true)
	b.recordFinding(108, "viewed", "shop", "expected", "", true)
	b.recordFinding(109, "order", "", "missed", "removed", false) // 0.15.0 doesn't report it, as no relay has this receiver
	b.exec("DELETE FROM new.event WHERE id IN (106, 107, 108)")
}

const (
	marksSQL      = "SELECT event_id, name, service, receiver, cause FROM new.unmatched"
	oldNamesSQL   = "SELECT name, service FROM new.old_name"
	dismissalsSQL = "SELECT name FROM new.declaration WHERE kind = 'dismissed_always'"
)

func TestStep12KeepsWhatEarlierReleasesHaveFound(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).recordEachKindOfFinding()
		findings := b.rows("SELECT * FROM new.missed")
		b.migrate()
		b.equal("marks", b.query(marksSQL), []string{
			"101|typo|shop||", "102|typo|shop||", "103|typo|crm||",
			"104|grüße||mail|missed", "105|entry||ledger|unordered", "106|pruned||mail|missed",
		})
		b.equal("their times", b.query("SELECT DISTINCT recorded_at FROM new.unmatched"), b.rows("SELECT recorded_at FROM new.event WHERE id = 1"))
		b.equal("names whose events never run by themselves", b.query(oldNamesSQL), []string{"typo|crm", "typo|shop"})
		b.equal("names that need no receiver", b.query(dismissalsSQL), []string{"viewed"})
		b.equal("what 0.15.0 reads after a rollback", b.query("SELECT * FROM new.missed"), findings)
	})
}

// In a store that 0.15.0 has never run on, no relay has said yet whether the receiver still exists.
func TestStep12KeepsUnconfirmedFindingsOfOlderReleases(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(10).exec(`DELETE FROM new.missed; INSERT INTO new.missed (receiver, kind, event_id, event, recorded_at, confirmed)
			SELECT 'mail', 'missed', 999, name, recorded_at, false FROM new.event WHERE id = 1`)
		b.migrate()
		b.equal("marks", b.query(marksSQL), []string{"999|order||mail|missed"})
	})
}

// Table missed keeps its rows, and a migration tool or a repair can repeat the step long after they were dismissed.
func TestRepeatedStep12BringsNothingBack(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).recordEachKindOfFinding()
		step := b.stepsAfter(b.inspect().Format)
		b.exec(step)
		b.exec("DELETE FROM new.unmatched; DELETE FROM new.old_name; DELETE FROM new.declaration WHERE kind = 'dismissed_always'")
		b.exec(step)
		for _, query := range []string{marksSQL, oldNamesSQL, dismissalsSQL} {
			b.equal(query, b.query(query), []string(nil))
		}
	})
}

// A step that needed a lock against Fire would wait for this transaction, and every later Fire would wait behind the step.
// SQLite has only one writer anyway.
func TestStep12PassesAnOpenFire(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"postgres", "mysql"} {
		runOn(t, kind, func(b *testBundle) {
			b.load(11).recordEachKindOfFinding()
			firing, err := b.db.Begin()
			b.must(err)
			defer firing.Rollback()
			digest, empty := ", target_digest", ", ''"
			if kind == "mysql" {
				digest, empty = "", ""
			}
			for _, statement := range []string{
				"SELECT count(*) FROM new.subscription", "SELECT count(*) FROM new.declaration",
				`INSERT INTO new.event (uid, name, version, payload, recorded_at, correlation_id)
				 SELECT '00000000-0000-4000-8000-000000000000', name, 1, payload, recorded_at, correlation_id FROM new.event WHERE id = 1`,
				`INSERT INTO new.delivery (event_id, receiver, target, max_attempts, available_at, due_at` + digest + `)
				 SELECT id, 'mail', '', 1, recorded_at, recorded_at` + empty + ` FROM new.event WHERE id = 1`,
			} {
				_, err := firing.Exec(b.sql(statement))
				b.must(err)
			}
			b.equal("the migration has changed something", b.migrate(), true)
			b.must(firing.Commit())
			b.equal("marks", len(b.query(marksSQL)), 6)
		})
	}
}

func TestStep12ExtendsTheGrantsOfEachRole(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(11)
	const all = "DELETE INSERT SELECT UPDATE"
	roles := map[string][]string{} // the rights on each table
	for grants, want := range map[string][]string{
		"SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA waybill": {all, all},
		"SELECT ON ALL TABLES IN SCHEMA waybill":                         {"INSERT SELECT", "SELECT"},
		"DELETE ON new.history":                                          {"DELETE INSERT SELECT", "INSERT SELECT"},
		"INSERT ON new.event, new.delivery":                              {"INSERT", ""},
	} {
		role, _ := services.PostgresRole(t, b.source)
		b.exec("GRANT " + grants + " TO " + role)
		roles[role] = want
	}
	b.migrate()
	for role, want := range roles {
		for i, table := range tablesOfFormat12 {
			b.equal("rights on "+table, b.rightsOf(role, table), want[i])
		}
	}
}

// Everybody has the grant, so that a role whose script is older than the table can still fire.
func TestOnlyRolesThatMayFireCanMark(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres")
	b.migrate()
	for n, c := range []struct {
		grant   string
		mayMark bool
	}{{"INSERT ON new.event", true}, {"INSERT (name) ON new.event", true}, {"INSERT ON new.incoming", false}, {"SELECT ON new.event", false}} {
		role, url := services.PostgresRole(t, b.source)
		b.exec("GRANT USAGE ON SCHEMA waybill TO " + role + "; GRANT " + c.grant + " TO " + role)
		_, err := services.Pool(t, url).Exec(t.Context(),
			"INSERT INTO waybill.unmatched (event_id, name, service, recorded_at) VALUES ($1, 'typo', 'shop', now())", n)
		if c.mayMark {
			b.must(err)
		} else {
			b.says(err, "role_may_fire")
		}
	}
}

func TestCopyWithoutATableOfFormat12(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).migrate()
		for _, table := range tablesOfFormat12 {
			b.exec("DROP TABLE new." + table)
			b.expectRepair(table)
		}
		b.expectNewDefinitions()
	})
}

func TestClashWithATableOfFormat12(t *testing.T) {
	t.Parallel()
	for _, table := range tablesOfFormat12 {
		t.Run(table, func(t *testing.T) { onEachStore(t, func(b *testBundle) { b.load(11).expectClashWith(table) }) })
	}
}

// The last release keeps running through the migration, and starts again after it. Its user gets no further grant.
func TestLastReleaseRunsOnFormat12(t *testing.T) {
	released, _ := buildBridges(t)
	onTheWallClock(t, func(b *testBundle) {
		b.command(nil, released, "migrate", "--store", b.options.URL)
		owner := b.options.URL
		if b.kind != "sqlite" {
			_, b.options.URL = b.userWithTableGrants()
		}
		d := b.newDestination()
		shop := b.newService("shop", released, "receivers: [{key: ledger, event: entry.made, http: URL/ledger}]", d)
		b.options.URL = owner
		fired := 0
		expectADelivery := func() {
			fired++
			shop.do(fmt.Sprintf(`fire entry.made --payload {"Key":"a","N":%d}`, fired))
			poll.Until(b, "the event has arrived", func() bool { return len(d.arrivals("/ledger")) == fired })
		}
		stop := shop.start("run")
		expectADelivery()
		b.exec(`INSERT INTO new.missed (receiver, kind, event_id, event, recorded_at, confirmed)
			SELECT '', 'expected', id, 'viewed', recorded_at, true FROM new.event WHERE name = 'entry.made'`)
		b.equal("the migration has changed something", b.migrate(), true)
		expectADelivery()
		stop()

		stop = shop.start("run")
		expectADelivery()
		for _, line := range []string{"migrate", "migrate --status", "status", "receivers", "retention", "prune --older-than 1h --yes"} {
			shop.do(line)
		}
		stop()
		b.equal("names that need no receiver", b.query(dismissalsSQL), []string{"viewed"})
	})
}
