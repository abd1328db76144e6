//go:build system || soak

// Package sql_test runs the producers of this folder, which are not written in Go.
package sql_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

type order struct {
	ID    int64
	Email string
}

const email = `o'neil+"ü"@example.com`

func TestPsql(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t)
	expectOrder(t, url, order{1, email}, func() { psql(t, url, "-v", "email="+email, "-f", "order.sql") })
}

// The user has only the grant of the page, and those for its own table.
func TestMySQLClient(t *testing.T) {
	t.Parallel()
	database := services.MySQL(t)
	expectOrder(t, database, order{1, email}, func() {
		config := services.MySQLConfig(t, mysqlProducer(t, database, "GRANT CREATE, INSERT ON orders TO shop_python"))
		host, port, _ := net.SplitHostPort(config.Addr)
		client := exec.CommandContext(t.Context(), "mariadb", "--no-defaults", "--default-character-set=utf8mb4",
			"--init-command=SET @email = '"+strings.ReplaceAll(email, "'", "''")+"'",
			"-h", host, "-P", port, "-u", config.User, config.DBName)
		client.Env, client.Stdin = append(os.Environ(), "MYSQL_PWD="+config.Passwd), strings.NewReader(read(t, "order_mysql.sql"))
		if out, err := client.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	})
}

// mysqlProducer returns the URL of a user with the grant of the page, and with further ones.
func mysqlProducer(t *testing.T, database, grants string) string {
	user, url := services.MySQLUser(t, database)
	grants = "REVOKE ALL ON * FROM shop_python; " + block(t, "ON waybill_incoming TO") + grants
	services.MySQLExec(t, database, strings.ReplaceAll(strings.TrimSpace(grants), "shop_python", user))
	return url
}

func TestTrigger(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t)
	expectOrder(t, url, order{2, "ada@example.com"}, func() {
		psql(t, url, "-f", "trigger.sql")
		psql(t, url, "-c", "BEGIN; INSERT INTO orders (email) VALUES ('bob@example.com'); ROLLBACK")
		psql(t, url, "-c", "INSERT INTO orders (email) VALUES ('ada@example.com')")
	})
}

// The example must stop each way of firing a forged event. Without the clause against it, that way must work.
func TestTriggerFiresOnlyOrders(t *testing.T) {
	t.Parallel()
	example, page := read(t, "trigger.sql"), read(t, "../../docs/other-languages.md")
	const forge = `INSERT INTO waybill.incoming (name, payload) VALUES ('order.placed', '{"email": "forged"}')`
	const placeOrder = `INSERT INTO orders (email) VALUES ('ada@example.com')`
	for name, c := range map[string]struct{ without, statements, fired string }{
		"insert":                {"", forge, ""},
		"own table":             {"", ownTable, ""},
		"own table, control":    {"REVOKE EXECUTE ON FUNCTION fire_order_placed() FROM PUBLIC;", ownTable, "forged"},
		"own function":          {"", fmt.Sprintf(ownFunction, forge) + placeOrder, "ada@example.com"},
		"own function, control": {searchPath, fmt.Sprintf(ownFunction, forge) + placeOrder, "forged,forged"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := services.Postgres(t) + "&options=-csearch_path%3Dpublic"
			migrate(t, url)
			owner, asOwner := services.PostgresRole(t, url)
			app, asApp := services.PostgresRole(t, url)
			defer services.PostgresExec(t, url, "DROP SCHEMA public CASCADE")      // the roles' objects depend on each other
			services.PostgresExec(t, url, "GRANT ALL ON SCHEMA public TO PUBLIC;"+ // as before PostgreSQL 15
				grantsFor(t, owner))
			services.PostgresExec(t, asOwner, strings.Replace(example, c.without, "", 1)+
				"GRANT INSERT ON orders TO "+app+"; GRANT USAGE ON orders_id_seq TO "+app)

			out, _ := exec.CommandContext(t.Context(), "psql", "-X", "-d", asApp, "-c", c.statements).CombinedOutput()
			if strings.Contains(string(out), "permission denied") != (c.fired == "") {
				t.Errorf("psql printed %s", out)
			}
			services.PostgresExec(t, url, fmt.Sprintf(expectFired, c.fired))
		})
	}
	if !strings.Contains(page, searchPath) {
		t.Errorf("the manual lacks %s", searchPath)
	}
}

const (
	searchPath = "SET search_path = pg_catalog, pg_temp"
	ownTable   = `CREATE TEMP TABLE own (email text, id serial);
		CREATE TRIGGER own AFTER INSERT ON own FOR EACH ROW EXECUTE FUNCTION fire_order_placed();
		INSERT INTO own VALUES ('forged')`
	ownFunction = `CREATE FUNCTION to_json(orders) RETURNS json LANGUAGE plpgsql
		AS $$ BEGIN %s; RETURN '{"email": "forged"}'; END $$;`
	expectFired = `DO $$ DECLARE fired text := COALESCE((SELECT string_agg(payload->>'email', ',') FROM waybill.incoming), '');
		BEGIN ASSERT fired = '%s', 'fired: ' || fired; END $$`
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPython(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	expectOrder(t, "sqlite:"+path, order{1, email}, func() { run(t, "python3", "order.py", path, email) })
}

// A program reads the id of its order with lastval(), as PHP's lastInsertId does. It has no grant from Waybill.
func TestTriggerKeepsTheIDOfTheOrder(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t) + "&options=-csearch_path%3Dpublic"
	migrate(t, url)
	app, asApp := services.PostgresRole(t, url)
	psql(t, url, "-f", "trigger.sql", "-c", "ALTER SEQUENCE orders_id_seq RESTART 500",
		"-c", "GRANT INSERT ON orders TO "+app+"; GRANT USAGE ON orders_id_seq TO "+app)
	const insert = "INSERT INTO orders (email) VALUES ('ada@example.com')"
	psql(t, asApp, "-c", insert, "-c", "DO $$ BEGIN ASSERT lastval() = 500; END $$",
		"-c", "BEGIN", "-c", insert+", ('bob@example.com')",
		"-c", `\! psql -X -d '`+asApp+`' -c "`+insert+`"`, // another session
		"-c", "DO $$ BEGIN ASSERT lastval() = 502; END $$", "-c", "COMMIT")
	psql(t, url, "-c", "DO $$ BEGIN ASSERT (SELECT count(*) FROM waybill.incoming) = 4; END $$")
}

// Sequelize names the id, and returns all columns of its model. The role has only the grants of the page.
func TestGrantsOfTheManual(t *testing.T) {
	t.Parallel()
	const insert = `INSERT INTO waybill.incoming (id, name, payload) VALUES (DEFAULT, 'order.placed', '{"id": 7}')`
	url := services.Postgres(t)
	role, roleURL := services.PostgresRole(t, url)
	expectOrder(t, url, order{ID: 7}, func() {
		psql(t, url, "-c", grantsFor(t, role))
		psql(t, roleURL, "-c", insert+" RETURNING *")
	})
	psql(t, roleURL, "-c", `DO $$ BEGIN ASSERT NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = 'waybill'::regnamespace
		AND relkind = 'r' AND relname NOT IN ('subscription', 'declaration', 'incoming')
		AND has_table_privilege(oid, 'SELECT, UPDATE, DELETE')); END $$`)

	narrow, narrowURL := services.PostgresRole(t, url)
	psql(t, url, "-c", strings.Replace(grantsFor(t, narrow), "SELECT", "SELECT (id, inserted_at)", 1))
	psql(t, narrowURL, "-c", insert+" RETURNING id, inserted_at",
		"-c", `DO $$ BEGIN ASSERT NOT has_column_privilege('waybill.incoming', 'payload', 'SELECT'); END $$`)
}

// block returns the first block of the page that has a text in it.
func block(t *testing.T, text string) string {
	t.Helper()
	page := read(t, "../../docs/other-languages.md")
	for _, found := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(page, -1) {
		if strings.Contains(found[1], text) {
			return found[1]
		}
	}
	t.Fatalf("the page has no block with %q", text)
	return ""
}

func grantsFor(t *testing.T, role string) string {
	return strings.ReplaceAll(block(t, "GRANT"), "shop_python", role)
}

func migrate(t *testing.T, url string) {
	t.Helper()
	if _, err := wire.Migrate(t.Context(), wire.StoreOptions{URL: url}); err != nil {
		t.Fatal(err)
	}
}

func psql(t *testing.T, url string, args ...string) {
	t.Helper()
	run(t, "psql", append([]string{"-X", "-v", "ON_ERROR_STOP=1", "-d", url}, args...)...)
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// expectOrder calls produce while a relay and a worker run. Their receiver must get only this order.
func expectOrder(t *testing.T, url string, want order, produce func()) {
	t.Helper()
	received := make(chan order, 10)
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, o order) error {
		received <- o
		return nil
	})
	options := wire.StoreOptions{URL: url, Registry: reg, Logger: slog.New(slog.DiscardHandler)}
	if _, err := wire.Migrate(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	st, closeStore, err := wire.OpenStore(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	defer closeStore()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: options.Logger}) }()

	produce()
	poll.Until(t, "the order", func() bool { return len(received) > 0 })
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := <-received; got != want || len(received) > 0 {
		t.Errorf("got %+v and %d more, want only %+v", got, len(received), want)
	}
}
