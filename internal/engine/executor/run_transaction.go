package executor

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// callInTransaction runs the receiver in the transaction that records its success.
func (e *Executor) callInTransaction(ctx context.Context, r *result) {
	if r.skipIfLate(ctx) {
		return
	}
	ran := false
	firstDeadline := r.lease.Deadline()
	err := e.store.Transaction(ctx, r.receiver.TxType, func(ctx context.Context, tx any, in store.Store) error {
		ran = true
		switch tx := tx.(type) {
		case *sql.Tx:
			leave := r.leaveConnection
			r.rollBack = func() {
				go func() {
					_ = tx.Rollback() // it waits for a running statement
					port.Of(in).FreeConnection()
					leave()
				}()
			}
		case port.Disconnecter:
			r.rollBack = func() { _ = tx.Disconnect() } // a broken connection is closed already
		}
		e.call(store.WithStore(ctx, in), r, func(ctx context.Context, d *waybill.Delivery) error {
			return r.receiver.RunTx(ctx, tx, d)
		})
		if r.abandoned != nil {
			if r.failure != nil || r.rolledBack {
				return errAbandoned
			}
			return ackLate(context.WithoutCancel(ctx), in, r)
		}
		if r.err != nil {
			return r.err
		}
		if r.failure != nil {
			if r.failure.disconnected && lostConnection(ctx, in) {
				r.failure.excuse()
			}
			return r.failure
		}
		// A receiver that returned nil has succeeded, even if ctx has ended since.
		results, err := in.Ack(context.WithoutCancel(ctx), []store.Ack{success(r.delivery)})
		switch {
		case err != nil:
			return err
		case results[0] == store.Busy:
			return record.ErrLocked
		case results[0] == store.Lost:
			r.lost = true
			return waybill.ErrLeaseLost
		}
		r.uncertain = true // until the commit has answered
		return nil
	})
	r.committed = err == nil
	if r.committed || r.abandoned != nil || r.failure != nil || r.err != nil {
		return
	}
	r.failure = failureOf(ctx, err)
	switch {
	case ran && isSerializationFailure(err) && !r.lease.Deadline().Equal(firstDeadline): // every such run would fail
		r.failure.Text = "a run must end within its first lease above READ COMMITTED: declare a longer Lease: " + err.Error()
	case !ran || !e.receiverCaused(err):
		r.failure.excuse()
	}
}

func isSerializationFailure(err error) bool {
	var coded interface{ SQLState() string }
	return errors.As(err, &coded) && coded.SQLState() == "40001"
}

// receiverCaused reports whether a receiver that returned nil has made its transaction fail.
func (e *Executor) receiverCaused(err error) bool {
	return errors.Is(err, store.ErrTxUnusable) || (sqldb.KindOf(err).OfRequest() && e.databaseWorks())
}

func disconnected(err error) bool {
	network, ok := errors.AsType[*net.OpError](err)
	return (ok && !network.Timeout()) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, driver.ErrBadConn) ||
		sqldb.KindOf(err).OfServer()
}

// lostConnection reports whether the server or the network has ended a transaction. The
// receiver's error does not prove that, because it can be about another connection.
func lostConnection(ctx context.Context, in store.Store) bool {
	_, err := in.Now(ctx)
	ownFault := errors.Is(err, store.ErrTxUnusable) || errors.Is(err, sql.ErrTxDone) || sqldb.KindOf(err).OfRequest()
	return err != nil && ctx.Err() == nil && !ownFault
}
