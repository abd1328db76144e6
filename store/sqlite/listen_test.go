package sqlite_test

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// listen returns a channel that receives each notification after the first.
func listen(t *testing.T, st *sqlite.Store, lane string) <-chan struct{} {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	notified, ended := make(chan struct{}, 100), make(chan error, 1)
	go func() {
		ended <- st.Listen(ctx, store.ListenRequest{Lane: lane, Notify: func() { notified <- struct{}{} }})
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	waitForNotification(t, notified, "the start")
	return notified
}

func waitForNotification(t *testing.T, notified <-chan struct{}, after string) {
	t.Helper()
	select {
	case <-notified:
	case <-time.After(30 * time.Second):
		t.Fatalf("no notification after %s", after)
	}
}

// The application's own transaction notifies when it commits, and not when it rolls back.
func TestCommitNotifies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := openFile(t, ":memory:", newRegistry()) // without a file to watch
		first, second := listen(t, st, "default"), listen(t, st, "default")
		for _, commit := range []bool{false, true} {
			tx, err := st.DB().BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := st.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
			if !commit {
				err = tx.Rollback()
			} else {
				err = tx.Commit()
			}
			if err != nil {
				t.Fatal(err)
			}
			if !commit && len(first)+len(second) > 0 {
				t.Error("a rollback notified")
			}
		}
		waitForNotification(t, first, "a commit")
		waitForNotification(t, second, "a commit")
	})
}

// Relays and workers make no row due. A relay that their writes notified would look for
// rows again after each of its own claims.
func TestClaimsDoNotNotify(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		if err := fire(t.Context(), st, 10); err != nil {
			t.Fatal(err)
		}
		notified := listen(t, st, "default")
		other := openFile(t, path, newRegistry())
		messages, err := claim(t.Context(), other, 10)
		if err != nil {
			t.Fatal(err)
		}
		if err := takeAndAck(t.Context(), other, messages); err != nil {
			t.Fatal(err)
		}
		select {
		case <-notified:
			t.Error("a claim, a take or an ack notified")
		case <-time.After(150 * time.Millisecond): // three looks at the file
		}
		if err := fire(t.Context(), other, 1); err != nil {
			t.Fatal(err)
		}
		waitForNotification(t, notified, "an event")
	})
}

// A relay is not notified about rows of other lanes, even if another process fired them.
func TestOtherLanesDoNotNotify(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := newRegistry()
		reg.Add(waybill.Receiver{Key: "bulk", Event: "bulky", Options: waybill.Options{Lane: "bulk"},
			Run: func(context.Context, *waybill.Delivery) error { return nil }})
		path := filepath.Join(t.TempDir(), "waybill.db")
		notified := listen(t, openFile(t, path, reg), "bulk")
		other := openFile(t, path, reg)
		if err := fire(t.Context(), other, 1); err != nil {
			t.Fatal(err)
		}
		select {
		case <-notified:
			t.Error("a row of another lane notified")
		case <-time.After(150 * time.Millisecond): // three looks at the file
		}
		if _, err := other.FireNow(t.Context(), waybill.Event{Name: "bulky", Payload: []byte(`{}`)}); err != nil {
			t.Fatal(err)
		}
		waitForNotification(t, notified, "a row of the lane")
	})
}

func TestListenReportsThatItCannotWork(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := st.Listen(t.Context(), store.ListenRequest{Lane: "default", Notify: func() { t.Error("notified") }}); err == nil {
			t.Error("no error")
		}
	})
}

func TestNotifyAndItsInterval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reg, path := waybill.NewRegistry("shop"), filepath.Join(t.TempDir(), "shop.db")
		waybill.Declare[OrderPlaced](reg, "order.placed")
		waybill.On(reg, "mail.receipt", sendReceipt)
		st, other := sqlitetest.File(t, path, reg, sqlite.Options{NotifyInterval: time.Minute}), sqlitetest.File(t, path, reg)
		var notified atomic.Int64
		go st.Listen(t.Context(), store.ListenRequest{Lane: waybill.DefaultLane, Notify: func() { notified.Add(1) }})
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
