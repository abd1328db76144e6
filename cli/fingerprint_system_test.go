//go:build system || soak

package cli

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
)

// fingerprintOf returns the fingerprint in the advice of a store that has unfinished work.
func (b *testBundle) fingerprintOf(store string) string {
	b.t.Helper()
	b.store, b.backend, b.verbatim = store, "", true
	got := b.run("show", "1")
	found := regexp.MustCompile(`--fingerprint (\w+)`).FindStringSubmatch(got.out)
	if found == nil {
		b.t.Fatalf("no advice has a fingerprint: %+v", got)
	}
	return found[1]
}

func (b *testBundle) wantFingerprint(what, store, original string, isSame bool) {
	b.t.Helper()
	if got := b.fingerprintOf(store); (got == original) != isSame {
		b.t.Errorf("%s has the fingerprint %s, and the original has %s", what, got, original)
	}
}

func TestAFingerprintFollowsThePostgresDatabase(t *testing.T) {
	b, server := onOwnPostgres(t)
	original := b.fingerprintOf(server.URL)
	named := func(address, database string) string {
		return strings.Replace(address, "/postgres?", "/"+database+"?", 1)
	}

	role, reader := services.PostgresRole(t, server.URL)
	server.Exec(`GRANT USAGE ON SCHEMA waybill TO `+role, `GRANT SELECT ON ALL TABLES IN SCHEMA waybill TO `+role)
	b.wantFingerprint("a reader", reader, original, true)
	standby, _ := services.OwnStandby(t, server)
	b.wantFingerprint("a standby", standby.URL, original, true)

	address, _ := url.Parse(server.URL)
	alias := fmt.Sprintf("alias = host=%s port=%s dbname=postgres", address.Hostname(), address.Port())
	pooled := services.OwnLargePgBouncer(t, server.URL, "[databases]", alias)
	b.wantFingerprint("a pooler's alias", named(pooled, "alias"), original, true)

	// Logical replication and COPY fill tables that have been migrated, and so already have an id.
	rows := strings.TrimSpace(psql(t, `COPY waybill.declaration TO STDOUT`, server.URL))
	other := setup(t, oneReceiver)
	other.store = services.OwnPostgres(t).URL
	other.succeeds("migrate")
	other.succeeds("fire", "a", "--payload", "{}")
	other.wantFingerprint("another server", other.store, original, false)
	for row := range strings.SplitSeq(rows, "\n") {
		if strings.HasPrefix(row, "store_id") {
			psql(t, `INSERT INTO waybill.declaration VALUES ('`+strings.ReplaceAll(row, "\t", "', '")+`')`, other.store)
		}
	}
	other.wantFingerprint("a copy of the rows", other.store, original, true)

	psql(t, `CREATE DATABASE staging TEMPLATE postgres`, named(other.store, "template1"))
	other.wantFingerprint("a copy with another name", named(other.store, "staging"), original, false)
}

func TestAFingerprintFollowsTheNameOfAnSQLiteFile(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.succeeds("fire", "a", "--payload", "{}")
	path := strings.TrimPrefix(b.store, "sqlite:")
	original := b.fingerprintOf(b.store)
	content, err := os.ReadFile(path)
	moved, link := filepath.Join(t.TempDir(), "waybill.db"), filepath.Join(t.TempDir(), "current.db")
	if err != nil || os.WriteFile(moved, content, 0o600) != nil || os.Symlink(path, link) != nil {
		t.Fatal("can't copy the file", err)
	}
	b.wantFingerprint("a file in another folder", "sqlite:"+moved, original, true)
	b.wantFingerprint("a link", "sqlite:"+link, original, true)
	b.wantFingerprint("a copy with another name", "sqlite:"+b.file("staging.db", string(content)), original, false)
}

func TestAnotherStoreRefusesAdvice(t *testing.T) {
	t.Parallel()
	for name, empty := range map[string]func(testing.TB) string{
		"postgres": services.Postgres,
		"mysql":    services.MySQL,
		"sqlite":   func(t testing.TB) string { return "sqlite:" + filepath.Join(t.TempDir(), "waybill.db") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFailure := func() *testBundle {
				b := setup(t, "receivers:\n- {key: mail, event: '*', max_attempts: 1, exec: ['false']}\n")
				b.store, b.backend, b.verbatim = empty(t), "local:", true
				b.succeeds("migrate")
				b.succeeds("fire", "order.placed", "--payload", "{}")
				b.succeeds("relay", "--once")
				return b
			}
			production, staging := withFailure(), withFailure()
			found := regexp.MustCompile("`bridge (--namespace waybill --fingerprint \\w+) retry --receiver mail`").
				FindStringSubmatch(production.run("leftovers").out)
			if found == nil {
				t.Fatalf("no advice has a fingerprint: %+v", production.run("leftovers"))
			}
			pasted := func(line string) []string { return strings.Fields(line + " " + found[1]) }
			for _, line := range []string{"retry --receiver mail", "status", "relay --once", "fire a --payload {}", "migrate"} {
				staging.fails(1, []string{"meant for another store", "set --store"}, pasted(line)...)
			}
			production.succeeds(pasted("migrate")...) // which keeps the id
			production.says(production.succeeds(pasted("retry --receiver mail")...).out, "retried: 1")
			staging.says(staging.succeeds("retry", "--receiver", "mail").out, "retried: 1")
		})
	}
}
