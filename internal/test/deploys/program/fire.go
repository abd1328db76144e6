package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/deploys"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqltx"
)

type payload struct {
	ID      int64
	Account int
}

func decode(event *waybill.Event) (p payload) {
	check(json.Unmarshal(event.Payload, &p))
	return p
}

var errRolledBack = errors.New("the request has failed on purpose")

// pause is the average time between two requests for an account.
const pause = 50 * time.Millisecond

// fireUntil sends requests for all accounts side by side, as far as the test allows.
func fireUntil(stopping context.Context, st store.Store, pool *sql.DB, config deploys.Config) {
	db := sqltx.NewDB(pool)
	var accounts sync.WaitGroup
	for account := range deploys.Accounts {
		accounts.Go(func() {
			for ; stopping.Err() == nil; time.Sleep(rand.N(2 * pause)) {
				var highest int
				var focus string
				err := pool.QueryRow(fmt.Sprintf("SELECT highest, focus FROM demand, account WHERE id = %d AND number < highest", account)).
					Scan(&highest, &focus)
				if err == nil {
					err = db.InTx(context.Background(), func(ctx context.Context) error {
						return request(ctx, st, db, config, account, highest, focus)
					})
				}
				if errors.Is(err, sql.ErrNoRows) {
					time.Sleep(2 * pause)
				} else if err != nil && !errors.Is(err, errRolledBack) {
					log.Print("request failed: ", err)
				}
			}
		})
	}
	accounts.Wait()
}

// request fires one event. It locks the account's row first, so the account's numbers are in the order of the commits.
func request(ctx context.Context, st store.Store, db *sqltx.DB, config deploys.Config, account, highest int, name string) error {
	where := fmt.Sprintf(" WHERE id = %d", account)
	result, err := db.ExecContext(ctx, fmt.Sprint("UPDATE account SET number = number + 1", where, " AND number < ", highest))
	if err != nil || must(result.RowsAffected()) == 0 {
		return err
	}
	var number int
	if err := db.QueryRowContext(ctx, "SELECT number FROM account"+where).Scan(&number); err != nil {
		return err
	}
	if !slices.Contains(config.Events, name) || rand.N(3) == 0 {
		name = config.Events[rand.N(len(config.Events))]
	}
	p := payload{ID: rand.Int64(), Account: account}
	if _, err := st.FireAll(ctx, waybill.Event{Name: name, Payload: must(json.Marshal(p))}); err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, fmt.Sprintf("INSERT INTO fired (id, account, number, name, process) VALUES (%d, %d, %d, '%s', %d)",
		p.ID, account, number, name, config.Process))
	switch n := rand.N(100); {
	case n < 3:
		return errRolledBack
	case n < 8 && config.Store != "sqlite": // it may commit after a receiver's start, but in SQLite it would only delay that
		time.Sleep(rand.N(10 * pause))
	}
	return err
}
