package sqlite_test

import (
	"database/sql"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// sqlx and bun embed the transaction and the database in their own types.
func TestFireInWrappedTransaction(t *testing.T) {
	t.Parallel()
	st, _ := newFile(t)
	event := waybill.Event{Name: "order.placed", Payload: []byte("{}")}
	for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
		tx, err := st.DB().BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := st.Fire(t.Context(), waybill.FromSQL(&struct{ *sql.Tx }{tx}), event); err != nil {
			t.Error(err)
		}
		if err := end(tx); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := st.Fire(t.Context(), waybill.FromSQL(struct{ *sql.DB }{st.DB()}), event); err == nil {
		t.Error("fired on the pool")
	}
	if events, err := st.Events(t.Context(), store.EventFilter{}); err != nil || len(events) != 1 {
		t.Errorf("%d events, %v; want 1", len(events), err)
	}
}
