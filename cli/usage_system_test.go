//go:build system || soak

package cli

import (
	"net/url"
	"path/filepath"
	"slices"
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
)

func TestFailures(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	closedAt := closedPort(t)
	postgres := services.Postgres(t)
	with := func(change func(u *url.URL)) string {
		u, err := url.Parse(postgres)
		if err != nil {
			t.Fatal(err)
		}
		change(u)
		return u.String()
	}
	wrongPassword := with(func(u *url.URL) { u.User = url.UserPassword("waybill", "wrong-secret") })
	noDatabase := with(func(u *url.URL) { u.Path = "/no_such_database" })
	broken := b.file("broken.yaml", "receivers:\n- {key: a, event: '*', leese: 60s, http: 'http://ann:secret@127.0.0.1:9'}\n")
	for _, test := range []struct {
		name string
		args []string
		want []string
	}{
		{"unknown store", []string{"status", "--store", "oracle://ann:secret@db/app"}, []string{"--store: unknown scheme oracle: use postgres://"}},
		{"unencoded password", []string{"status", "--store", "postgres://ann:se/cret@db/app"}, []string{"--store: the URL cannot be parsed", "percent-encode"}},
		{"PostgreSQL is down", []string{"relay", "--store", "postgres://ann:secret@" + closedAt + "/app"}, []string{"connect to PostgreSQL at " + closedAt + ": connection refused: start PostgreSQL"}},
		{"wrong password", []string{"status", "--store", wrongPassword}, []string{"password authentication failed", "correct the user and password"}},
		{"missing database", []string{"migrate", "--store", noDatabase}, []string{"no_such_database", "create the database with createdb"}},
		{"missing schema", []string{"status", "--store", postgres}, []string{"run `bridge migrate`"}},
		{"missing file", []string{"run", "--store", "sqlite:" + filepath.Join(b.folder, "none.db")}, []string{"none.db: run `bridge migrate`"}},
		{"missing folder", []string{"migrate", "--store", "sqlite:" + filepath.Join(b.folder, "none", "w.db")}, []string{"there is no folder", "create it"}},
		{"unknown queue", []string{"relay", "--lane", "mail", "--backend", "kafka://ann:secret@mq"}, []string{"--backend: unknown scheme kafka: use redis://"}},
		{"Redis is down", []string{"relay", "--lane", "mail", "--backend", "redis://ann:secret@" + closedAt}, []string{"queue of lane mail", closedAt, "connection refused"}},
		{"RabbitMQ is down", []string{"worker", "--backend", "amqp://ann:secret@" + closedAt}, []string{closedAt, "connection refused"}},
		{"River is down", []string{"worker", "--backend", "river+postgres://ann:secret@" + closedAt + "/app"}, []string{closedAt, "connection refused"}},
		{"River with SQLite", []string{"worker", "--backend", "river:"}, []string{"river: needs a store in PostgreSQL"}},
		{"unknown lane", []string{"relay", "--lane", "nowhere"}, []string{`there is no lane "nowhere": use one of default, mail`}},
		{"unknown lane to pause", []string{"pause", "nowhere", "--reason", "x"}, []string{`there is no lane "nowhere"`}},
		{"pause without a reason", []string{"pause", "mail"}, []string{"the reason is missing"}},
		{"missing receivers", []string{"run", "--receivers", filepath.Join(b.folder, "none.yaml")}, []string{"read receivers: ", "none.yaml"}},
		{"mistake in the receivers", []string{"run", "--receivers", broken}, []string{broken + `:2: receiver "a": leese: unknown field: use one of key, `}},
		{"missing file of events", []string{"fire", "--file", filepath.Join(b.folder, "none.jsonl")}, []string{"none.jsonl", "correct the path"}},
		{"payload is not JSON", []string{"fire", "order.placed", "--payload", "{id:1}"}, []string{"the payload is not JSON"}},
		{"event name is a wildcard", []string{"fire", "*", "--payload", "{}"}, []string{"means every event"}},
		{"process does not answer", []string{"health", "--admin", closedAt}, []string{"connection refused"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			own := *b
			own.t = t
			if slices.Contains(test.args, "--receivers") { // the flag can be repeated, so both files would be read
				own.receivers = ""
			}
			own.fails(1, test.want, test.args...)
		})
	}
}
