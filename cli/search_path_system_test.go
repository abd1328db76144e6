//go:build system || soak

package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

// pathBundle has a database with an administrator, and an application whose role has the same name as the namespace.
type pathBundle struct {
	*testBundle
	role, app, admin string
}

func setupPath(t *testing.T) *pathBundle {
	t.Parallel()
	bubble.WallClock(t)
	b := &pathBundle{testBundle: setup(t, oneReceiver), admin: services.Postgres(t)}
	b.role, b.app = services.PostgresRole(t, b.admin)
	b.store = b.app
	b.as(b.admin, `GRANT ALL ON SCHEMA public TO APP;
		DO $$ BEGIN EXECUTE format('GRANT CREATE ON DATABASE %I TO APP', current_database()); END $$`)
	return b
}

func (b *pathBundle) as(url, text string) {
	b.t.Helper()
	services.PostgresExec(b.t, url, strings.ReplaceAll(text, "APP", b.role))
}

func (b *pathBundle) bridge(args ...string) result {
	return b.run(append(args, "--namespace", b.role)...)
}

// migrateWithPsql runs the printed SQL as the manual says.
func (b *pathBundle) migrateWithPsql(args ...string) result {
	psql := exec.Command("psql", "-X", "--single-transaction", "-v", "ON_ERROR_STOP=1", "-f", "-", b.store)
	psql.Stdin = strings.NewReader(b.bridge(append([]string{"migrate", "--print"}, args...)...).out)
	out, _ := psql.CombinedOutput()
	return result{status: psql.ProcessState.ExitCode(), err: string(out)}
}

func (b *pathBundle) want(got result, succeeds bool, part string) {
	b.t.Helper()
	if text := got.out + got.err; (got.status == 0) != succeeds || !strings.Contains(text, part) {
		b.t.Fatalf("exit status %d, want success %t and %q in:\n%s", got.status, succeeds, part, text)
	}
}

// follow runs the advised statement as the application's role.
func (b *pathBundle) follow(got result) {
	b.t.Helper()
	advice := regexp.MustCompile(`ALTER ROLE \w+ IN DATABASE \w+ SET search_path = \w+(, \w+)*`).FindString(got.out + got.err)
	if advice == "" {
		b.t.Fatalf("there is no advice in %+v", got)
	}
	b.as(b.app, advice)
}

func (b *pathBundle) wantSilence(got result) {
	b.t.Helper()
	if got.status != 0 || strings.Contains(got.out+got.err, "search_path") {
		b.t.Fatalf("want no word about the search_path: %+v", got)
	}
}

var waysToMigrate = map[string]func(*pathBundle) result{
	"migrate": func(b *pathBundle) result { return b.bridge("migrate") },
	"psql":    func(b *pathBundle) result { return b.migrateWithPsql() },
}

func TestMigrationRefusesToHideATable(t *testing.T) {
	t.Parallel()
	for way, migrate := range waysToMigrate {
		for name, prepare := range map[string]func(*pathBundle){
			"the application migrates": func(*pathBundle) {},
			"another role migrates":    func(b *pathBundle) { b.store = b.admin },
			"the schema exists":        func(b *pathBundle) { b.as(b.app, `CREATE SCHEMA APP`) },
			"the path names the schema": func(b *pathBundle) {
				b.store = b.admin
				b.as(b.admin, `CREATE SCHEMA first; GRANT USAGE ON SCHEMA first TO APP; ALTER ROLE APP SET search_path = first, APP, public`)
			},
		} {
			t.Run(way+"/"+name, func(t *testing.T) {
				b := setupPath(t)
				b.as(b.app, `CREATE TABLE subscription (plan text); CREATE VIEW history AS SELECT 1 AS year`)
				prepare(b)
				refusal := migrate(b)
				b.want(refusal, false, "would hide public.history, public.subscription from the role "+b.role)
				b.want(b.bridge("migrate", "--status"), true, "there are no tables")
				b.follow(refusal)
				b.wantSilence(migrate(b))
				b.as(b.admin, `GRANT USAGE ON SCHEMA APP TO APP`)
				b.as(b.app, `SELECT plan, year FROM subscription, history`)
			})
		}
	}
}

func TestMigrationAcceptsWhatItDoesNotHide(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*pathBundle){
		"the schema comes last": func(b *pathBundle) { b.as(b.app, `ALTER ROLE APP SET search_path = public, APP`) },
		"the URL has a path":    func(b *pathBundle) { b.store += "&search_path=public" },
		"the database has a path": func(b *pathBundle) {
			b.store = b.admin
			b.as(b.admin, `DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public', current_database()); END $$`)
		},
		"the role can't log in": func(b *pathBundle) { b.store = b.admin; b.as(b.admin, `ALTER ROLE APP NOLOGIN`) },
		"the catalog is closed": func(b *pathBundle) {
			b.as(b.admin, `REVOKE ALL ON pg_db_role_setting FROM PUBLIC; ALTER ROLE APP SET search_path = public`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setupPath(t)
			b.as(b.app, `CREATE TABLE subscription (plan text)`)
			prepare(b)
			b.wantSilence(b.bridge("migrate"))
			b.wantSilence(b.bridge("status", "--check"))
		})
	}
}

// The table event is another role's, as when Waybill has a role of its own.
func TestMigrationWarnsIfThePathReachesItsSchemaFirst(t *testing.T) {
	t.Parallel()
	for way, migrate := range waysToMigrate {
		t.Run(way, func(t *testing.T) {
			b := setupPath(t)
			b.as(b.admin, `CREATE TABLE public.event (id int)`)
			b.as(b.app, `CREATE TABLE users (id int); INSERT INTO users VALUES (1)`)
			b.want(migrate(b), true, "search_path")
			b.wantSilence(b.bridge("status", "--check"))

			b.as(b.app, `CREATE TABLE coupons (id int)`)
			b.want(b.bridge("status", "--check"), true, "tables that aren't Waybill's (coupons)")

			b.as(b.app, `CREATE TABLE IF NOT EXISTS users (id int)`)
			b.want(b.bridge("status", "--check"), false, "hide public.users")
			b.store = b.admin
			status := b.bridge("status", "--check")
			b.want(status, false, "hide public.users")
			b.follow(status)
			b.as(b.app, `SELECT 1 / count(*) FROM users`)
			b.wantSilence(b.bridge("status", "--check"))
		})
	}
}

// A program that names the schema in all its statements works, although its table is hidden.
func TestAnInstallationThatHidesATableStillMigrates(t *testing.T) {
	b := setupPath(t)
	b.want(b.migrateWithPsql("--step", "2"), true, "")
	b.as(b.app, `CREATE TABLE public.subscription (plan text)`)
	b.want(b.bridge("migrate"), true, "public.subscription")
	b.want(b.bridge("migrate", "--status"), true, "up to date")
	status := b.bridge("status", "--check")
	b.want(status, true, "public.subscription")
	b.follow(status)
	b.wantSilence(b.bridge("migrate"))
}

// Correcting the path alone would make the program's next CREATE TABLE IF NOT EXISTS hide its real table.
func TestAdviceMovesTheTablesBeforeItCorrectsThePath(t *testing.T) {
	const move = "move your own tables out of the schema"
	b := setupPath(t)
	b.want(b.bridge("migrate"), true, "search_path")
	b.as(b.app, `CREATE TABLE coupons (id int); INSERT INTO coupons VALUES (1)`)
	b.want(b.bridge("migrate"), true, move)
	b.want(b.bridge("status", "--check"), true, move)

	b.as(b.app, `CREATE TABLE public.subscription (plan text)`)
	b.want(b.bridge("migrate"), true, move)
	b.want(b.bridge("status", "--check"), true, move)

	b.as(b.app, `CREATE TABLE public.users (id int); CREATE TABLE users (id int)`)
	status := b.bridge("status", "--check")
	b.want(status, false, "SET SCHEMA")
	b.as(b.app, `ALTER TABLE coupons SET SCHEMA public`)
	b.follow(status)
	b.as(b.app, `CREATE TABLE IF NOT EXISTS coupons (id int); SELECT 1 / count(*) FROM coupons`)
}

// A sequence that stayed behind would get a twin too, which starts again at 1. Those of columns move with their tables.
func TestAdviceNamesTheSequencesThatHaveToMove(t *testing.T) {
	b := setupPath(t)
	b.want(b.bridge("migrate"), true, "search_path")
	b.as(b.app, `CREATE TABLE coupons (id serial); CREATE SEQUENCE invoice_number`)
	b.want(b.bridge("status", "--check"), true, "(coupons, invoice_number)")

	b.as(b.app, `ALTER TABLE coupons SET SCHEMA public; ALTER TABLE invoice_number SET SCHEMA public`)
	b.wantSilence(b.bridge("status", "--check"))
}

func TestRoleThatOnlyReadsDoesNotStopAnothersMigration(t *testing.T) {
	b := setupPath(t)
	b.store = b.admin
	b.as(b.admin, `CREATE TABLE public.subscription (plan text); GRANT SELECT ON public.subscription TO APP`)
	b.want(b.bridge("migrate"), true, "search_path")
}

// A tenant's schema has the application's tables on purpose, and public has those that all tenants share.
func TestNamespaceCanBeATenantsSchema(t *testing.T) {
	b := setupPath(t)
	b.as(b.app, `CREATE TABLE public.schema_migrations (version text); CREATE TABLE public.users (id int);
		CREATE SCHEMA acme; CREATE TABLE acme.schema_migrations (version text); CREATE TABLE acme.users (id int);
		ALTER ROLE APP SET search_path = acme, public`)
	b.wantSilence(b.run("migrate", "--namespace", "acme"))
	b.wantSilence(b.run("status", "--check", "--namespace", "acme"))

	// This tenant has a role with its schema's name.
	b.as(b.app, `ALTER ROLE APP RESET search_path; CREATE SCHEMA APP; CREATE TABLE APP.schema_migrations (version text)`)
	b.want(b.bridge("migrate"), true, "")
	b.want(b.bridge("status", "--check"), true, "")
}

// A database can have thousands of roles, so reading all their paths would take seconds.
func TestPathsOfOtherRolesAreNotRead(t *testing.T) {
	b := setupPath(t)
	other, _ := services.PostgresRole(t, b.admin)
	b.as(b.admin, `ALTER ROLE APP SET search_path = public; ALTER ROLE `+other+` SET search_path = APP, public`)
	b.wantSilence(b.bridge("migrate"))
}

func TestStatusWorksIfThePathsCannotBeRead(t *testing.T) {
	b := setupPath(t)
	b.want(b.bridge("migrate"), true, "")
	b.as(b.app, `ALTER ROLE APP SET search_path = public, pg_catalog;
		CREATE FUNCTION public.regexp_matches(text, text, text) RETURNS SETOF text[] LANGUAGE plpgsql AS $$ BEGIN RAISE 'broken'; END $$`)
	b.wantSilence(b.bridge("status", "--check"))
}
