//go:build system || soak

package upgrade_test

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func (b *testBundle) command(input []byte, name string, args ...string) []byte {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), name, args...)
	var log bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &log
	output, err := cmd.Output()
	if err != nil {
		b.Fatalf("%s: %v: %s", name, err, &log)
	}
	return output
}

// restore copies with pg_dump and psql, which goes on after errors.
func (b *testBundle) restore(from *testBundle, flags ...string) {
	b.command(b.command(nil, "pg_dump", append(flags, from.source)...), "psql", "-X", b.source)
}

func (b *testBundle) expectOwedEventsStay(namespace string) {
	b.Helper()
	_, err := b.db.Exec("DELETE FROM " + namespace + ".event")
	b.says(err, "event 1 has deliveries that are owed")
}

func TestCopiesOfPostgres(t *testing.T) {
	t.Parallel()
	original := setup(t, "postgres").load(2)
	original.migrate()
	want := original.allRows()
	for name, c := range map[string]struct {
		copy     func(b *testBundle)
		problem  string
		repaired bool
	}{
		"dump":                      {copy: func(b *testBundle) { b.restore(original) }},
		"rows into migrated tables": {copy: func(b *testBundle) { b.migrate(); b.restore(original, "--data-only") }},
		"tables without functions": {repaired: true, copy: func(b *testBundle) {
			b.exec("CREATE SCHEMA waybill")
			b.restore(original, "--table=waybill.*")
		}},
		"no sequence values, as in logical replication": {problem: "sequence of table event", repaired: true, copy: func(b *testBundle) {
			b.restore(original, "--exclude-table-data=waybill.*_seq")
		}},
		"sequences set by each table's own ids": {problem: "sequence of table delivery", repaired: true, copy: func(b *testBundle) {
			b.restore(original)
			b.exec("SELECT setval('new.delivery_id_seq', max(id)) FROM new.delivery")
		}},
		"sequences restarted above their ids": {copy: func(b *testBundle) {
			b.restore(original)
			b.exec("ALTER TABLE new.event ALTER id RESTART WITH 4")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, "postgres")
			c.copy(b)
			if c.problem != "" {
				b.says(b.openError(), c.problem, "bridge migrate")
			}
			b.equal("repaired", b.migrate(), c.repaired)
			b.equal("rows", b.allRows(), want)
			b.expectOwedEventsStay("waybill")
			b.works()
		})
	}
	t.Run("a restore that has not ended", func(t *testing.T) {
		b := setup(t, "postgres")
		b.restore(original, "--section=pre-data", "--section=data")
		b.says(b.openError(), "event_dedupe_key", "finish the restore")
		b.restore(original, "--section=post-data")
		b.works()
	})
}

func TestRenamedSchema(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(2)
	b.migrate()
	b.exec("ALTER SCHEMA waybill RENAME TO shop")
	b.options.Namespace = "shop"
	b.expectOwedEventsStay("shop")
	b.works()
}

func TestCopiesOfSQLite(t *testing.T) {
	t.Parallel()
	for name, copyTo := range map[string]func(from, to *testBundle){
		"VACUUM INTO": func(from, to *testBundle) { from.exec("VACUUM INTO '" + to.source + "'") },
		"moved file":  func(from, to *testBundle) { from.db.Close(); from.must(os.Rename(from.source, to.source)) },
		"rows into migrated tables": func(from, to *testBundle) {
			keep := to.options.Keep
			to.options.Keep = 0 // as with `bridge migrate`, which records none
			to.migrate()
			to.options.Keep = keep
			script := "ATTACH '" + from.source + "' AS source;"
			for table := range from.columns() {
				script += "INSERT INTO " + table + " SELECT * FROM source." + table + ";"
			}
			to.exec(script + "DETACH source")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := setup(t, "sqlite").load(2), setup(t, "sqlite")
			from.migrate()
			want := from.allRows()
			copyTo(from, to)
			to.equal("rows", to.allRows(), want)
			to.works()
		})
	}
}

func TestReplacedFileIsNotReady(t *testing.T) {
	t.Parallel()
	b := setup(t, "sqlite").load(2)
	st := b.open()
	b.must(os.Rename(setup(t, "sqlite").load(2).source, b.source))
	b.says(st.Check(t.Context()), "was replaced")
}

func TestTruncatedFile(t *testing.T) {
	t.Parallel()
	b := setup(t, "sqlite").load(2)
	b.must(os.Truncate(b.source, 40_000))
	b.says(b.openError(), b.source, "malformed")
}

// A process can run while its database moves.
func TestLostSequencesAreNotReady(t *testing.T) {
	onTheWallClock(t, func(b *testBundle) {
		b.load(2).migrate()
		st := b.open()
		b.exec(map[string]string{
			"postgres": "ALTER TABLE new.history ALTER id RESTART", "sqlite": "DELETE FROM sqlite_sequence",
			"mysql": "TRUNCATE new.delivery",
		}[b.kind])
		b.says(st.Check(b.Context()), "sequence", "bridge migrate")
		b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{true, false})
		b.must(st.Check(b.Context()))
	})
}

// Test databases are often copies without rows, or all their tables are emptied.
func TestCopyWithoutRows(t *testing.T) {
	onTheWallClock(t, func(b *testBundle) {
		b.migrate()
		st := b.open()
		b.exec(map[string]string{
			"postgres": "TRUNCATE new.version, new.event, new.delivery", "sqlite": "DELETE FROM new.schema",
			"mysql": "TRUNCATE new.version",
		}[b.kind])
		problem := "is empty"
		if b.kind == "mysql" { // an interrupted migration looks the same
			problem = "no tables"
		}
		b.says(st.Check(b.Context()), problem, "bridge migrate")
		b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{true, false})
		b.must(st.Check(b.Context()))
	})
}

func TestCopyWithoutATable(t *testing.T) {
	onTheWallClock(t, func(b *testBundle) {
		b.load(2).exec("DROP TABLE new.history")
		b.says(b.openError(), "incomplete", "history")
		b.says(b.migrateError(), "incomplete", "history")
	})
}

// Tables that were copied one after the other can have a delivery without its event.
func TestCopyWithoutAnEvent(t *testing.T) {
	onTheWallClock(t, func(b *testBundle) {
		b.migrate()
		st := b.open()
		_, err := st.FireAll(b.Context(), newEvent, newEvent)
		b.must(err)
		b.exec("UPDATE new.delivery SET event_id = 99 WHERE id = 1")
		b.exec("DELETE FROM new.event WHERE id = 1")
		b.runUntil(st, func() bool { return b.count(st, waybill.Succeeded)+b.count(st, waybill.Failed) == 2 })
		b.equal("runs", b.ran, []string{"new 1"})
		failed, err := st.Deliveries(b.Context(), store.Filter{Status: waybill.Failed})
		if len(failed) != 1 || !strings.Contains(failed[0].LastError, "event 99 is missing") {
			b.Errorf("failed: %+v, %v", failed, err)
		}
	})
}
