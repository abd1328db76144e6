package sqlite_test

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestNotifyAndItsInterval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reg, path := waybill.NewRegistry(), filepath.Join(t.TempDir(), "shop.db")
		waybill.Declare[OrderPlaced](reg, "order.placed")
		waybill.On(reg, "mail.receipt", sendReceipt)
		st, other := sqlitetest.File(t, path, reg, sqlite.Options{NotifyInterval: time.Minute}), sqlitetest.File(t, path, reg)
		var notified atomic.Int64
		go st.Listen(t.Context(), waybill.DefaultLane, func() { notified.Add(1) })
		expect := func(what string, want int64, err error) {
			t.Helper()
			time.Sleep(time.Second)
			if got := notified.Swap(0); got != want || err != nil {
				t.Errorf("%s: %d notifications, %v, want %d", what, got, err, want)
			}
		}
		expect("the start", 1, nil)
		expect("another lane", 0, st.Notify(t.Context(), "other"))
		expect("all lanes", 1, st.Notify(t.Context(), ""))
		tx, err := st.DB().BeginTx(context.Background(), nil)
		expect("a transaction", 0, err)
		expect("before the commit", 0, st.WithTx(tx).Notify(t.Context(), waybill.DefaultLane))
		expect("the commit", 1, tx.Commit())
		_, err = other.FireNow(t.Context(), OrderPlaced{})
		expect("another process", 0, err)
		time.Sleep(time.Minute)
		expect("after the interval", 1, nil)
	})
}
