package sqldb_test

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestAForgottenStatementIsFoundAtOnce(t *testing.T) {
	type statements struct {
		read, write string
		lock        string `sql:"optional"`
	}
	complete := &statements{read: "SELECT", write: "INSERT"}
	sqldb.NewFeature("notes", complete, complete, complete)
	defer func() {
		if got := fmt.Sprint(recover()); got != "the SQL of notes for MySQL lacks the statement write" {
			t.Error(got)
		}
	}()
	sqldb.NewFeature("notes", complete, &statements{read: "SELECT", lock: "LOCK"}, complete)
}

func TestNamespaceMayBeginWithTheDefaultOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		st := sqlitetest.Memory(t, waybill.NewRegistry("shop"), sqlite.Options{Namespace: "waybill_shop"})
		if _, err := flowrows.TableOf(st).Wait(t.Context(), "mail", "acme"); err != nil {
			t.Error(err)
		}
	})
}
