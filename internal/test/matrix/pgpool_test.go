//go:build matrix

package matrix

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// The store is connected to the primary, and the application's transactions begin on the standby.
func TestPgpool(t *testing.T) {
	defer func() { suites.add(!t.Failed(), "fire\tPgpool-II\t") }()
	ctx, primary := t.Context(), services.OwnPostgres(t)
	st, err := postgres.New(services.Pool(t, primary.URL), waybill.NewRegistry("shop"))
	if err == nil {
		_, err = st.Migrate(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	standby, _ := services.OwnStandby(t, primary)
	app := services.Pool(t, services.OwnPgpool(t, primary, standby))

	var isStandby bool
	err = pgx.BeginFunc(ctx, app, func(tx pgx.Tx) error {
		asked := tx.QueryRow(ctx, `SELECT current_setting('transaction_read_only')::boolean`).Scan(&isStandby)
		_, err := st.Fire(ctx, tx, waybill.Event{Name: "placed", Payload: []byte(`{}`)})
		return errors.Join(asked, err)
	})
	if err != nil || !isStandby {
		t.Errorf("Fire returns %v, and an ordinary query has reached the standby: %t", err, isStandby)
	}
}
