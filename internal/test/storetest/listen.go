package storetest

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// listener is a call of Listen.
type listener struct {
	notified chan struct{}
	ended    chan error
	stop     context.CancelFunc
}

// listen calls Listen, and returns when it listens.
func (b *testBundle) listen(lane string) *listener {
	b.Helper()
	ctx, cancel := context.WithCancel(b.ctx)
	l := &listener{notified: make(chan struct{}, 100), ended: make(chan error, 1), stop: cancel}
	go func() {
		defer close(l.ended)
		l.ended <- b.Store.Listen(ctx, store.ListenRequest{Lane: lane, Notify: func() { l.notified <- struct{}{} }})
	}()
	b.Cleanup(func() {
		cancel()
		for range l.ended {
		}
	})
	if !b.NoNotifications {
		b.wantNotified(l, "the start")
	}
	return l
}

func (b *testBundle) wantNotified(l *listener, what string) {
	b.Helper()
	select {
	case <-l.notified:
	case <-time.After(10 * time.Second):
		b.Fatalf("no notification after %s", what)
	}
}

// wantQuiet fails the test if f notifies the listener of lane mail. The notifications that
// follow are counted, because they arrive in order.
func (b *testBundle) wantQuiet(l *listener, what string, f func()) {
	b.Helper()
	for range 3 {
		f()
	}
	for range 2 {
		b.fire(raw("mail"))
		b.wantNotified(l, "an event of the lane")
	}
	equal(b, "notifications after "+what, len(l.notified), 0)
}

// setupListen opens the store with lanes mail and bulk. Each has a receiver of the event
// with the lane's name.
func (b *testBundle) setupListen() {
	b.Helper()
	for _, lane := range []string{"mail", "bulk"} {
		b.reg.Add(waybill.Receiver{
			Key: lane + ".receiver", Event: lane, Options: waybill.Options{Lane: lane},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
	}
	b.setup()
}

func raw(name string) waybill.Event { return waybill.Event{Name: name, Payload: []byte(`{}`)} }

var listenCases = []testCase{
	{"ends with its context", func(b *testBundle) {
		b.setupListen()
		l := b.listen("mail")
		if !b.NoNotifications {
			b.fire(raw("mail"))
			b.wantNotified(l, "an event")
		}
		l.stop()
		select {
		case err := <-l.ended:
			if err != nil && !(b.NoNotifications && errors.Is(err, store.ErrNoNotifications)) {
				b.Fatal(err)
			}
		case <-time.After(10 * time.Second):
			b.Fatal("Listen did not return")
		}
	}},
	{"returns ErrNoNotifications if none arrive", func(b *testBundle) {
		b.setupListen()
		if !b.NoNotifications {
			return
		}
		select {
		case err := <-b.listen("mail").ended:
			if !errors.Is(err, store.ErrNoNotifications) {
				b.Fatalf("got %v, want ErrNoNotifications", err)
			}
		case <-time.After(30 * time.Second):
			b.Fatal("Listen did not return")
		}
	}},
	{"notifies about events of its lane only", func(b *testBundle) {
		b.setupListen()
		if b.NoNotifications {
			return
		}
		l := b.listen("mail")
		b.wantQuiet(l, "events of another lane", func() { b.fire(raw("bulk")) })
		b.fire(raw("bulk"), raw("mail"))
		b.wantNotified(l, "events of two lanes")
	}},
	{"serves several lanes, even after one has ended", func(b *testBundle) {
		b.setupListen()
		if b.NoNotifications {
			return
		}
		bulk, mail := b.listen("bulk"), b.listen("mail")
		b.wantQuiet(mail, "events of another lane", func() { b.fire(raw("bulk")) })
		b.wantNotified(bulk, "its events")
		bulk.stop()
		equal(b, "error", <-bulk.ended, nil)
		b.fire(raw("mail"))
		b.wantNotified(mail, "the end of another listener")
	}},
	{"does not notify if nothing became due", func(b *testBundle) {
		b.setupListen()
		if b.NoNotifications {
			return
		}
		l := b.listen("mail")
		b.wantQuiet(l, "an event without receivers", func() { b.fire(raw("unknown")) })
		b.wantQuiet(l, "a transaction that rolled back", func() {
			err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				_, err := in.FireAll(ctx, raw("mail"))
				return errors.Join(err, errRollBack)
			})
			if !errors.Is(err, errRollBack) {
				b.Fatal(err)
			}
		})
	}},
	{"notifies after a retry and a replay", func(b *testBundle) {
		b.setupListen()
		if b.NoNotifications {
			return
		}
		id := b.fire(raw("mail"))[0]
		b.cancel(store.Filter{Events: []int64{id}}, 1, 0)
		l := b.listen("mail")
		b.retry(store.Filter{Events: []int64{id}, Status: waybill.Cancelled}, 1)
		b.wantNotified(l, "a retry")
		b.reg.Add(waybill.Receiver{ // a store need only notify for the receivers that its relays can claim
			Key: "new", Event: "mail", Options: waybill.Options{Lane: "mail"},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
		created, err := b.second().Store.Replay(b.ctx, "new", store.EventFilter{})
		equal(b, "created", valueOf(b, created, err), 1)
		b.wantNotified(l, "a replay")
	}},
}
