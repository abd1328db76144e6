package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// receiverTx refuses Commit, because the receiver's writes would be committed without its success.
type receiverTx struct{ pgx.Tx }

func (receiverTx) Commit(context.Context) error {
	return errors.New("a receiver must not commit its transaction: return nil instead")
}

var (
	errRowsOpen     = fmt.Errorf("%w: close the rows of each query", store.ErrTxUnusable)
	errErrorIgnored = fmt.Errorf("%w: a statement has closed the connection: return its error", store.ErrTxUnusable)
)

// connState returns an error if a connection cannot send a statement.
func connState(conn *pgconn.PgConn) error {
	switch {
	case conn.IsBusy():
		return errRowsOpen
	case conn.IsClosed():
		return errErrorIgnored
	}
	return nil
}

// explainTx adds store.ErrTxUnusable to the error of a call, if the receiver has caused it.
func (o *operations) explainTx(ctx context.Context, tx openTx, began time.Time, err error) error {
	var fix string
	switch code := sqlState(err); {
	case errors.Is(err, pgx.ErrTxClosed), errors.Is(err, sql.ErrTxDone), code == "25P01":
		fix = "do not commit it or roll it back"
	case code == "25006" && holds(ctx, tx.session, writableSQL):
		fix = "do not make it read-only"
	case code == "" && tx.state() == errRowsOpen:
		return errRowsOpen
	// The server's last message can be lost when it closes the connection.
	case code == "" && holds(ctx, pgxSession{o.pool}, tooLongSQL, time.Since(began).Milliseconds()):
		fix = "end the run within idle_in_transaction_session_timeout and transaction_timeout"
	default:
		return err
	}
	return fmt.Errorf("%w: %s: %w", store.ErrTxUnusable, fix, err)
}

const writableSQL = `SELECT NOT pg_is_in_recovery() AND NOT current_setting('default_transaction_read_only')::boolean`

const tooLongSQL = `
SELECT bool_or(setting::bigint BETWEEN 1 AND $1::bigint) FROM pg_settings
 WHERE name IN ('idle_in_transaction_session_timeout', 'transaction_timeout')`

// holds reports whether the server answers a query with true.
func holds(ctx context.Context, s session, text string, args ...any) bool {
	var answer []bool
	return s.send(ctx, []statement{query(&answer, scan.One, text, args...)}) == nil && answer[0]
}
