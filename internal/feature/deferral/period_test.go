package deferral_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// A run can outlast its lease, and return Unavailable after another worker has finished its delivery.
func TestLastRunOfADeliveryThatIsGone(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		last, err := deferral.TableOf(db.Open(waybill.NewRegistry("shop"))).LastRun(t.Context(), 7)
		if !errors.Is(err, sql.ErrNoRows) {
			t.Errorf("got %+v, %v", last, err)
		}
	})
}
