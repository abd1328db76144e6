//go:build system || soak

package cli

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

const goodAndBad = `
receivers:
- {key: good, event: '*', exec: ['true']}
- {key: bad, event: '*', exec: ['false'], max_attempts: 1}
`

func setupMySQL(t *testing.T) *testBundle {
	b := setup(t, goodAndBad)
	b.store, b.backend = services.MigratedMySQL(t, "waybill"), "local:"
	return b
}

func (b *testBundle) mentions(want string, args ...string) {
	b.t.Helper()
	if got := b.run(args...); !strings.Contains(got.out+got.err, want) {
		b.t.Errorf("%v: %+v, want %q", args, got, want)
	}
}

func TestCommandsOnMySQL(t *testing.T) {
	t.Parallel()
	for name, address := range map[string]func(*testing.T, string) string{
		"URL": func(_ *testing.T, database string) string { return database },
		"DSN": func(t *testing.T, database string) string { return services.MySQLDSN(t, database, "parseTime=true") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, database := setup(t, goodAndBad), services.MySQL(t)
			b.store, b.backend = address(t, database), "local:"
			b.mentions("run `bridge migrate`", "status")
			b.mentions("is now up to date", "migrate")
			b.mentions("was up to date", "migrate")
			b.mentions("are up to date", "migrate", "--status")
			b.mentions("2 deliveries", "fire", "order.placed", "--payload", `{"id":7}`)

			admin := closedPort(t)
			log, stop := b.start("run", "--admin", admin, "--log-level", "debug")
			uiLog, _ := b.start("ui", "--listen", "127.0.0.1:0", "--log-level", "debug")
			dashboard := dashboardAddress(t, uiLog)
			poll.Until(t, "the failure", func() bool { return strings.Contains(b.run("status").out, "bridge retry") })
			shown := awaitPage(t, admin+"/metrics", `receiver="bad"`) + awaitPage(t, dashboard, "bad")
			for _, page := range []string{
				"/api/", "/receivers", "/receiver?name=bad", "/deliveries", "/event/1", "/errors", "/sizing",
			} {
				shown += awaitPage(t, dashboard+page, "bad")
			}
			for _, command := range []string{
				"status", "status --json", "list", "show 1", "show --payload id=7", "errors", "processes", "lanes", "running",
				"receivers", "pause good --reason test", "resume good", "retry --receiver bad", "replay --receiver good",
				"prune --older-than 1h",
			} {
				got := b.succeeds(strings.Fields(command)...)
				shown += got.out + got.err
			}
			if got := stop(); got.status != 0 {
				t.Errorf("run: %+v", got)
			}
			u, _ := url.Parse(database)
			if password, _ := u.User.Password(); password != "" && strings.Contains(shown+log.String()+uiLog.String(), password) {
				t.Error("a page, a log or a command shows the password")
			}
		})
	}
}

// awaitPage returns a page once it has a text.
func awaitPage(t *testing.T, address, want string) (page string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	poll.Until(t, address+" shows "+want, func() bool {
		response, err := client.Get("http://" + address)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		page = string(body)
		return response.StatusCode == http.StatusOK && strings.Contains(page, want)
	})
	return page
}

func TestMistakesWithMySQL(t *testing.T) {
	t.Parallel()
	b := setupMySQL(t)
	config := services.MySQLConfig(t, b.store)
	config.Passwd = "secret"
	b.fails(1, []string{"correct the user and password"}, "status", "--store", config.FormatDSN())
	b.fails(1, []string{"start MySQL"}, "migrate", "--store", "mysql://ann:secret@"+closedPort(t)+"/app")
	b.fails(1, []string{"river: needs a store in PostgreSQL"}, "run", "--backend", "river:")
	b.fails(1, []string{"river: needs a store in PostgreSQL"}, "migrate", "--print", "--backend", "river:")
	b.fails(1, []string{"allow at least 6"}, "status", "--max-conns", "5")
	b.mentions("ENGINE", "migrate", "--print", "--store", "mysql:")
}

func TestDemoLeavesNothingInMySQL(t *testing.T) {
	t.Parallel()
	b := setupMySQL(t)
	tables := func() (n int) {
		const query = "SELECT count(*) FROM information_schema.tables WHERE table_schema = DATABASE()"
		if err := services.MySQLPool(t, b.store).QueryRowContext(t.Context(), query).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	before := tables()
	b.backend, b.receivers = "local", ""
	b.succeeds("demo", "--file", b.file("events.jsonl", strings.Repeat(`{"name":"x","payload":1}`+"\n", 20)))
	if after := tables(); after != before {
		t.Errorf("the database has %d tables, and had %d before", after, before)
	}
}
