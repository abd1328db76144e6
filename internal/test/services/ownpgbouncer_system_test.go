//go:build system || soak

package services

import (
	"context"
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5"
)

// In transaction mode many clients share a few connections. In session mode they do not.
func TestOwnPgBouncerSharesConnections(t *testing.T) {
	t.Parallel()
	for mode, start := range map[string]func(testing.TB, string) string{"transaction": OwnPgBouncer, "session": OwnSessionPgBouncer} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			through := start(t, Postgres(t))
			const clients = 4 * pooledConnections
			backends := map[int]bool{}
			for range clients {
				backends[backend(t, connect(t, through))] = true
			}
			if shared := len(backends) <= pooledConnections; shared != (mode == "transaction") {
				t.Errorf("%d clients were answered by %d connections", clients, len(backends))
			}
			wrong, err := url.Parse(through)
			if err != nil {
				t.Fatal(err)
			}
			wrong.User = url.UserPassword(wrong.User.Username(), "wrong")
			if conn, err := pgx.Connect(t.Context(), wrong.String()); err == nil {
				conn.Close(context.Background())
				t.Error("PgBouncer accepts a wrong password")
			}
		})
	}
}

// backend returns the server process of a connection. It prepares no statement, because only
// one connection would have it.
func backend(t *testing.T, conn *pgx.Conn) (pid int) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), "SELECT pg_backend_pid()", pgx.QueryExecModeSimpleProtocol).Scan(&pid); err != nil {
		t.Fatal(err)
	}
	return pid
}
