package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestIdleTransactionWithoutTheServersMessage(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	config := b.pool.Config()
	config.ConnConfig.RuntimeParams["idle_in_transaction_session_timeout"] = "1s"
	config.ConnConfig.RuntimeParams["application_name"] = "idle"
	lossy := openLossy(t, config, "25P03")
	const open = `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'idle' AND state <> 'idle'`
	for _, txType := range lossy.Info().TxTypes {
		err := lossy.Transaction(t.Context(), txType, func(ctx context.Context, _ any, in store.Store) error {
			began := time.Now() // on a busy machine, the server has counted for longer
			b.until("the server ends the session", func() bool { return time.Since(began) > time.Second && count(t, b.pool, open) == 0 })
			_, err := in.Ack(ctx, []store.Ack{{Status: waybill.Succeeded}})
			return err
		})
		if !errors.Is(err, store.ErrTxUnusable) {
			t.Errorf("%s: got %v, want %v", txType, err, store.ErrTxUnusable)
		}
	}
}
