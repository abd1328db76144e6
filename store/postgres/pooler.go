package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A connection pooler in transaction mode gives each transaction any connection to the
// server. Prepared statements stay behind on the last one, unless the pooler prepares them
// again. Calls would then fail only under load, when they get different connections. No setting
// shows what a pooler does, so Check provokes the fault with two clients.

var errPooler = errors.New("a connection pooler is in between that does not support prepared statements: " +
	"add default_query_exec_mode=cache_describe to the database's URL")

// checkPooler returns an error if the pool's prepared statements can get lost. With a
// pooler in between, another server process answers than the connection was made to.
func (o *operations) checkPooler(ctx context.Context) error {
	pooled, err := o.isPooled(ctx)
	if err != nil || !pooled {
		return err
	}
	one, err := o.connect(ctx)
	if err != nil {
		return err
	}
	defer one.Close(ctx)
	two, err := o.connect(ctx)
	if err != nil {
		return err
	}
	defer two.Close(ctx)
	return keepsStatements(ctx, one, two)
}

// isPooled reports whether the pool prepares statements behind a pooler.
func (o *operations) isPooled(ctx context.Context) (bool, error) {
	if o.tx != nil {
		return false, nil
	}
	conn, err := o.pool.Acquire(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Release()
	if conn.Conn().Config().DefaultQueryExecMode != pgx.QueryExecModeCacheStatement {
		return false, nil
	}
	pid, err := serverProcess(ctx, conn.Conn())
	return err == nil && pid != conn.Conn().PgConn().PID(), err
}

// connect makes a connection like those of the pool, and outside of it.
func (o *operations) connect(ctx context.Context) (*pgx.Conn, error) {
	config := o.pool.Config()
	if config.BeforeConnect != nil {
		if err := config.BeforeConnect(ctx, config.ConnConfig); err != nil {
			return nil, err
		}
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil || config.AfterConnect == nil {
		return conn, err
	}
	if err := config.AfterConnect(ctx, conn); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

// statementTries limits how often the pooler is asked if it always uses one connection.
const statementTries = 5

// keepsStatements has two clients prepare a statement with the same name. If they share a
// connection to the server, the second is refused. If they do not, the first misses its
// statement as soon as it gets the other connection.
func keepsStatements(ctx context.Context, one, two *pgx.Conn) error {
	first, err := prepare(ctx, one)
	if err != nil {
		return err
	}
	second, err := prepare(ctx, two)
	if err != nil || first == second {
		return err
	}
	for range statementTries {
		result := one.PgConn().ExecPrepared(ctx, checkStatement, nil, nil, nil).Read()
		if result.Err != nil {
			return statementError(result.Err)
		}
		if len(result.Rows) == 1 && string(result.Rows[0][0]) != fmt.Sprint(first) {
			return nil // the pooler has prepared it again
		}
		if _, err := serverProcess(ctx, two); err != nil { // the pooler gives out the connection that was used last
			return err
		}
	}
	return nil // each client keeps its connection
}

// checkStatement has a fixed name, so that the pooler's connections keep at most one.
const checkStatement = "waybill_check"

// prepare prepares the statement and returns the server process that has it.
func prepare(ctx context.Context, conn *pgx.Conn) (pid uint32, err error) {
	tx, err := conn.Begin(ctx)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback(ctx)
	pid, err = serverProcess(ctx, conn)
	if err != nil {
		return 0, err
	}
	_, err = conn.PgConn().Prepare(ctx, checkStatement, "SELECT pg_backend_pid()", nil)
	return pid, statementError(err)
}

// statementError recognises that a statement exists already, or does not exist.
func statementError(err error) error {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if ok && (refusal.Code == "42P05" || refusal.Code == "26000" || strings.Contains(refusal.Message, checkStatement)) {
		return errPooler
	}
	return err
}

// serverProcess returns the server process that answers. It leaves no prepared statement.
func serverProcess(ctx context.Context, conn *pgx.Conn) (pid uint32, err error) {
	err = conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid)
	return pid, err
}
