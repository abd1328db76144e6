package console

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestListSaysThatItHasNotReadTheOldestHistory(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "mail", Event: "order", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := db.Open(reg)
		for _, target := range []string{"old", "new"} {
			if _, err := st.FireAll(t.Context(), waybill.Event{Name: "order", Payload: json.RawMessage(`{}`)}); err != nil {
				t.Fatal(err)
			}
			if _, _, err := st.Cancel(t.Context(), store.Filter{Receiver: "mail"}); err != nil {
				t.Fatal(err)
			}
			db.Exec(`UPDATE #history SET outcome = 'succeeded', target = '` + target + `' WHERE target = ''`)
		}
		check := func(filter store.Filter) {
			t.Helper()
			found, err := st.Deliveries(t.Context(), filter)
			note, noteErr := BeyondList(t.Context(), st, filter)
			if err != nil || noteErr != nil || (len(found) == 0) != strings.Contains(note, "--since") {
				t.Errorf("%+v finds %d with the note %q (%v, %v)", filter, len(found), note, err, noteErr)
			}
		}
		check(store.Filter{Target: "old"})
		db.Exec(`UPDATE #history SET delivery_id = 2000000 WHERE target = 'new'`)
		check(store.Filter{Target: "old"})
		check(store.Filter{Target: "old", Since: time.Unix(1, 0)})
	})
}

func TestPayloadSearchSaysThatItHasNotReadTheOldestEvents(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st, event := db.Open(waybill.NewRegistry("shop")), waybill.Event{Name: "order", Payload: json.RawMessage(`{}`)}
		if _, err := st.FireAll(t.Context(), event, event, event); err != nil {
			t.Fatal(err)
		}
		for _, search := range []store.Search{{Events: 2}, {Events: 3}, {}, {Events: 2, Since: time.Unix(1, 0)}} {
			note, err := BeyondPayloads(t.Context(), st, search)
			if isPartial := search.Events == 2 && search.Since.IsZero(); err != nil || isPartial != (note != "") {
				t.Errorf("%+v has the note %q and the error %v", search, note, err)
			}
		}
	})
}

func TestASearchInPayloadsWorksInANamespaceThatBeginsLikeTheDefault(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		if _, err := BeyondPayloads(t.Context(), db.Open(waybill.NewRegistry("shop")), store.Search{}); err != nil {
			t.Error(err)
		}
	}, stores.Options{Namespace: "waybill_shop"})
}
