package waybilltest_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestEachTargetGetsItsLatestEvent(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		waybill.OnEach(b.reg, "hooks", func(_ context.Context, e orderPlaced) (targets []waybill.Target, _ error) {
			for _, letter := range e.Email {
				targets = append(targets, waybill.Target{Name: string(letter)})
			}
			return targets, nil
		}, func(_ context.Context, e orderPlaced, target string) error {
			b.ran = append(b.ran, fmt.Sprint(target, e.ID))
			return nil
		}, waybill.Options{Delay: time.Hour, Flow: &waybill.Flow{Ordered: true, Latest: true}})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 1, Email: "abc"})
		waybilltest.Advance(b, st, 30*time.Minute)
		fire(orderPlaced{ID: 2, Email: "ab"})
		fire(orderPlaced{ID: 3, Email: "ad"})
		b.deliver(st, delivered{})
		waybilltest.Advance(b, st, 30*time.Minute)
		b.deliver(st, delivered{Succeeded: 3})
		b.wantRuns("a3 b2 c1")
	})
}

func TestLatestEventThatARunFiresInItsTransactionRunsNext(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var st store.Store
	key := waybill.KeyOf(func(e orderPlaced) string { return e.Email })
	waybill.OnTx(b.reg, "crm", func(ctx context.Context, tx *sql.Tx, e orderPlaced) (err error) {
		b.ran = append(b.ran, fmt.Sprint(e.Email, e.ID))
		for id := 3; id <= 4 && e.ID == 2 && err == nil; id++ {
			_, err = st.Fire(ctx, waybill.FromSQL(tx), orderPlaced{ID: id, Email: e.Email})
		}
		return err
	}, waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true, Latest: true}})
	st = waybilltest.SQLite(t, b.reg)
	if _, err := st.FireAll(t.Context(), orderPlaced{ID: 1, Email: "a"}, orderPlaced{ID: 2, Email: "a"}); err != nil {
		t.Fatal(err)
	}
	b.deliver(st, delivered{Succeeded: 2})
	b.wantRuns("a2 a4")
}
