package river

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// A pooler in transaction mode gives each transaction any connection to the server. LISTEN stays
// behind on that connection. Its notifications then fill the pooler's log or reach other programs.
// So a listener behind a pooler first tries a channel that is otherwise silent, as the store does.

const (
	probeChannel = "waybill_river_probe"
	probeWait    = 5 * time.Second
)

// getsNotifications reports whether conn has its own connection to the server.
func (s *shared) getsNotifications(ctx context.Context, conn *pgx.Conn) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var pid uint32
	if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid); err != nil {
		return false, err
	}
	if pid == conn.PgConn().PID() { // there is no pooler
		return true, nil
	}
	if _, err := conn.Exec(ctx, "LISTEN "+probeChannel); err != nil {
		return false, err
	}
	if _, err := s.pool.Exec(ctx, "NOTIFY "+probeChannel); err != nil {
		return false, err
	}
	wait, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	_, missed := conn.WaitForNotification(wait)
	_, err := conn.Exec(ctx, "UNLISTEN "+probeChannel) // also fails if the connection was lost during the wait
	return missed == nil, err
}
