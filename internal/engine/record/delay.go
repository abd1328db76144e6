package record

import (
	"context"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

// RefusedDelay is the wait of a row whose take has failed alone Tries times.
const RefusedDelay = 5 * time.Minute

// Refuse returns the release of such a row. Pass it to Delays.Watch when it is done.
func Refuse(claim waybill.Message, cause error) *Write {
	w := Release(claim, RefusedDelay, cause)
	w.unread = FaultOf(cause) != Request
	return w
}

// Delays ends a RefusedDelay early when its cause is gone.
//
// A take can fail because its answer does not arrive, as when the network loses large packets. The
// delay must be long, because each such take holds up the others until its timeout. But it should
// not outlast the fault. So Delays reads the events of these rows alongside the takes, one at a time,
// and makes a row due when its event arrives.
type Delays struct {
	store    store.Store
	lock     chan struct{} // has room for one read, so that the reads need one connection
	ended    sync.Map      // the ids of rows that were made due, until their delay would have ended
	watchers sync.WaitGroup
}

// NewDelays returns the Delays of a process.
func NewDelays(st store.Store) *Delays { return &Delays{store: st, lock: make(chan struct{}, 1)} }

// Watch watches the row of a release from Refuse, until ctx ends. It ignores other writes, and rows
// that the database has refused with an error code, because a read says nothing about these.
func (d *Delays) Watch(ctx context.Context, w *Write) {
	if w.unread && w.Err == nil {
		d.watchers.Go(func() { d.watch(ctx, w.DeliveryID) })
	}
}

// Wait waits for the rows that are watched. End the contexts of Watch first.
func (d *Delays) Wait() { d.watchers.Wait() }

func (d *Delays) watch(ctx context.Context, id int64) {
	ctx, cancel := context.WithTimeout(ctx, RefusedDelay)
	defer cancel()
	if _, again := d.ended.Load(id); again && d.arrives(ctx, id) {
		return // the take fails although the event arrives, so another early try would not help
	}
	for !d.arrives(ctx, id) {
		if ctx.Err() != nil {
			return
		}
	}
	d.ended.Store(id, true)
	defer d.ended.Delete(id)
	Repeat(ctx, func() bool {
		_, err := d.store.Retry(ctx, store.Filter{IDs: []int64{id}, Status: waybill.Pending, Error: store.NotRun})
		return err == nil
	})
	<-ctx.Done()
}

const (
	readTimeout = 10 * time.Second // as for a take; stores would wait a minute for a search
	rereadAfter = time.Second      // the pause of all reads after one has failed
)

// arrives reports whether the event of a delivery can be read.
func (d *Delays) arrives(ctx context.Context, id int64) bool {
	select {
	case d.lock <- struct{}{}:
		defer func() { <-d.lock }()
	case <-ctx.Done():
		return false
	}
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if rows, _ := d.store.Deliveries(reading, store.Filter{IDs: []int64{id}}); len(rows) > 0 {
		if events, _ := d.store.Events(reading, store.EventFilter{IDs: []int64{rows[0].EventID}}); len(events) > 0 {
			return true
		}
	}
	clock.Sleep(ctx, rereadAfter)
	return false
}
