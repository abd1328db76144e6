package services

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/pgbouncer"
)

// pooledConnections is the number of PgBouncer's connections for each database and user.
const pooledConnections = 3

// OwnPgBouncer starts a PgBouncer in transaction mode for all databases of a server, and
// returns its URL. It ends with the test.
//
// All clients share three connections to a database. So a transaction can see the session
// settings of another client.
//
// PgBouncer does not run as root, so a test of root starts it as the user postgres.
func OwnPgBouncer(t testing.TB, postgresURL string) string {
	t.Helper()
	return ownPgBouncer(t, postgresURL, "transaction", pooledConnections)
}

// OwnLargePgBouncer is OwnPgBouncer with PgBouncer's default number of connections, which is enough for several processes.
// Each of the settings is a line of its configuration.
func OwnLargePgBouncer(t testing.TB, postgresURL string, settings ...string) string {
	t.Helper()
	return ownPgBouncer(t, postgresURL, "transaction", pgbouncer.DefaultConnections, settings...)
}

// OwnSessionPgBouncer is OwnPgBouncer in session mode. Each client has its own connection to
// the server.
func OwnSessionPgBouncer(t testing.TB, postgresURL string) string {
	t.Helper()
	return ownPgBouncer(t, postgresURL, "session", 50)
}

func ownPgBouncer(t testing.TB, postgresURL, mode string, connections int, settings ...string) (pooled string) {
	t.Helper()
	bubble.Require(t)
	config := pgbouncer.Config{Postgres: postgresURL, Mode: mode, Connections: connections, Dir: ownDir(t), More: settings}
	var stop func() []string
	var err error
	bubble.Outside(t, func() { pooled, stop, err = config.Start() })
	must(t, err)
	t.Cleanup(func() {
		var crashes []string
		bubble.Outside(t, func() { crashes = stop() })
		for _, log := range crashes {
			t.Logf("PgBouncer crashed:\n%s", log)
		}
	})
	return pooled
}
