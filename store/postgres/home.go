package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/join"
)

func (o *operations) EnterTx(ctx context.Context, tx waybill.Tx) (context.Context, waybill.Tx, func(), error) {
	return o.home.EnterTx(ctx, tx)
}

func (o *operations) LeaveTx(ctx context.Context) (context.Context, error) {
	var ofTest waybill.Tx
	if o.pool == nil && !o.tx.nested {
		ofTest, _ = o.BoundTx()
	}
	return join.LeaveTx(ctx, o, ofTest)
}

func (o *operations) Join(ctx context.Context) (context.Context, store.Store, func(), error) {
	return o.home.Join(ctx, o)
}

func (o *operations) BoundTx() (waybill.Tx, port.Pool) {
	if o.tx == nil || o.tx.err != nil {
		return nil, nil
	}
	tx := port.TxOf(o.tx.handle)
	switch {
	case o.pool == nil: // a store of OpenTx only has its transaction
		pool, _ := poolOf(tx) // without it, a wrapper gets the error of Locate
		return tx, pgxPool{pool}
	case o.sqlPool != nil && o.tx.txType == sqlTx && !o.tx.callers:
		return tx, join.SQLPool{DB: o.sqlPool}
	}
	return tx, pgxPool{o.pool}
}

// compare is join.Home.Compare. It only needs a connection if the place isn't the one that the store saw last.
func (o *operations) compare(ctx context.Context, other port.Place) (join.Verdict, error) {
	own := o.place.Load()
	if own == nil || (own.HasNameOf(other) && own.Server != other.Server) {
		found, err := findOne(ctx, o, "ask the store's own connection", join.ScanPostgresPlace, join.PostgresPlaceSQL)
		if err != nil {
			return 0, err
		}
		own = &found
		o.place.Store(own)
	}
	return join.Compare(*own, other), nil
}

// checkSQLPool returns an error unless a receiver's transaction from Options.SQL can record its success.
func (o *operations) checkSQLPool(ctx context.Context) error {
	if o.sqlPool == nil || o.sqlPoolIsHere.Load() {
		return nil
	}
	var verdict join.Verdict
	err := o.within(ctx, func(ctx context.Context) error {
		place, err := join.SQLPool{DB: o.sqlPool}.Locate(ctx)
		if err == nil {
			verdict, err = o.compare(ctx, place)
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("check the pool in the option SQL: %w", err)
	case verdict != join.Here:
		return errors.New("the pool in the option SQL is on another database or server than the store: give both the same URL")
	}
	o.sqlPoolIsHere.Store(true)
	return nil
}

// originOf is join.Home.OriginOfPgx.
func originOf(tx waybill.Tx) (origin any) {
	defer panics.Catch(new(error)) // a program's own type need not implement Conn
	inner, _ := join.Handle(tx).(waybill.Tx)
	if pool, _ := poolOf(inner); pool != nil {
		return pool
	}
	if handle, isPgx := tx.(pgx.Tx); isPgx && handle.Conn() != nil {
		// A program can connect for each request. A dialer can ignore the host, and a proxy can route by it.
		config, peer := handle.Conn().Config(), handle.Conn().PgConn().Conn().RemoteAddr()
		return fmt.Sprint(peer, config.Port, []string{config.Host, config.Database, config.User, config.RuntimeParams["options"]})
	}
	return nil
}

func (p pgxPool) LocateIn(ctx context.Context, tx waybill.Tx) (port.Place, error) {
	session, _, err := sessionOf(tx)
	if err != nil {
		return port.Place{}, err
	}
	if checked, isChecked := session.(checkedSession); isChecked { // the question only reads
		session = checked.session
	}
	var found []port.Place
	question := []statement{query(&found, join.ScanPostgresPlace, join.PostgresPlaceSQL)}
	isAsked := true
	if ofSQL, isSQL := session.(stdlibSession); isSQL {
		isAsked, err = ofSQL.sendToPgx(ctx, question)
	} else {
		err = session.send(ctx, question)
	}
	if !isAsked { // another driver can be of any engine
		return join.SQLPool{}.LocateIn(ctx, tx)
	}
	if err != nil {
		return port.Place{}, err
	}
	if pool, _ := poolOf(tx); pool == p.pool {
		found[0].Settings = p.customSettings()
	}
	return found[0], nil
}
