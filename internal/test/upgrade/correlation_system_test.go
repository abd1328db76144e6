//go:build system || soak

package upgrade_test

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// A restore, or a failover that loses commits, uses the ids of events again.
func TestCorrelationIDIsTheUID(t *testing.T) {
	t.Parallel()
	pg, err := postgres.NewFromURL(services.Postgres(t), waybill.NewRegistry("shop"))
	if err != nil {
		t.Fatal(err)
	}
	defer pg.Close()
	if _, err := pg.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, st := range []store.Store{pg, sqlitetest.Memory(t, waybill.NewRegistry("shop"))} {
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "e", Payload: []byte(`{}`)}); err != nil {
			t.Fatal(err)
		}
		if events, err := st.Events(t.Context(), store.EventFilter{}); len(events) != 1 || events[0].CorrelationID != events[0].UID {
			t.Errorf("%T: events %+v, %v", st, events, err)
		}
	}
}
