package storetest

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// parcel is the event that most tests fire.
type parcel struct {
	N    int    `json:"n"`
	Note string `json:"note,omitempty"`
}

const (
	parcelEvent = "parcel.sent"
	relayID     = "relay:1"
	workerID    = "worker:1"
	queueLease  = 90 * time.Second
	runLease    = 5 * time.Minute  // of the receivers
	tolerance   = 20 * time.Second // between two readings of a clock in one test
	hour        = time.Hour
	noSuchRow   = int64(1) << 40
)

var errRollBack = errors.New("roll back")

// testBundle is the store of one test and the helpers that the tests share.
type testBundle struct {
	*testing.T
	Harness
	ctx  context.Context
	reg  *waybill.Registry
	open Open
}

func newBundle(t *testing.T, open Open) *testBundle {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return &testBundle{T: t, ctx: ctx, reg: waybill.NewRegistry("shop"), open: open}
}

// setup opens the store with a receiver of parcels for each key, in addition to what the test has
// declared before.
func (b *testBundle) setup(keys ...string) {
	b.Helper()
	b.declare(b.reg, keys...)
	b.Harness = b.open(b.T, b.reg)
}

func (b *testBundle) declare(reg *waybill.Registry, keys ...string) {
	b.Helper()
	waybill.Declare[parcel](reg, parcelEvent)
	for _, key := range keys {
		waybill.On(reg, key, func(context.Context, parcel) error { return nil }, waybill.Options{Lease: runLease})
	}
	b.must(reg.Err())
}

// second opens another store on the same database.
func (b *testBundle) second() *testBundle {
	b.Helper()
	other := *b
	other.Harness = b.Second(b.T, b.reg, "")
	return &other
}

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// valueOf returns the value of a call, and fails the test if there was an error.
func valueOf[T any](b *testBundle, value T, err error) T {
	b.Helper()
	b.must(err)
	return value
}

func (b *testBundle) now() time.Time {
	b.Helper()
	now, err := b.Store.Now(b.ctx)
	return valueOf(b, now, err)
}

// fire fires events in one call and returns their ids.
func (b *testBundle) fire(events ...any) []int64 {
	b.Helper()
	ids, err := b.Store.FireAll(b.ctx, events...)
	b.must(err)
	equal(b, "number of ids", len(ids), len(events))
	return ids
}

// parcels fires n parcels and returns all rows.
func (b *testBundle) parcels(n int) []Row {
	b.Helper()
	events := make([]any, n)
	for i := range events {
		events[i] = parcel{N: i}
	}
	b.fire(events...)
	return b.rows()
}

func (b *testBundle) rows() []Row {
	b.Helper()
	rows, err := b.Rows(b.ctx)
	return valueOf(b, rows, err)
}

func (b *testBundle) row(id int64) Row {
	b.Helper()
	rows := b.rows()
	i := slices.IndexFunc(rows, func(row Row) bool { return row.ID == id })
	if i < 0 {
		b.Fatalf("delivery %d is not in table delivery", id)
	}
	return rows[i]
}

func (b *testBundle) claim(limit int, receivers ...string) []store.Claimed {
	b.Helper()
	rows, err := b.Store.Claim(b.ctx, store.ClaimRequest{Relay: relayID, Receivers: receivers, Limit: limit, Lease: queueLease})
	return valueOf(b, rows, err)
}

// expired claims rows with an expired lease.
func (b *testBundle) expired(receivers ...string) []store.Claimed {
	b.Helper()
	rows, err := b.Store.Claim(b.ctx, store.ClaimRequest{
		Relay: relayID, Receivers: receivers, Limit: 100, Lease: queueLease, Expired: true,
	})
	return valueOf(b, rows, err)
}

// claimed fires n parcels and returns the messages of their rows, all claimed at once.
func (b *testBundle) claimed(n int) []waybill.Message {
	b.Helper()
	var receivers []string
	for _, receiver := range b.reg.Receivers("") {
		receivers = append(receivers, receiver.Key)
	}
	b.parcels(n)
	rows := b.claim(n*len(receivers), receivers...)
	equal(b, "claimed rows", len(rows), n*len(receivers))
	return messagesOf(rows)
}

func (b *testBundle) takeAs(worker string, messages ...waybill.Message) []*waybill.Delivery {
	b.Helper()
	taken, err := b.Store.Take(b.ctx, waybill.TakeRequest{Worker: worker, Messages: messages})
	return valueOf(b, taken, err)
}

func (b *testBundle) take(messages ...waybill.Message) []*waybill.Delivery {
	b.Helper()
	return b.takeAs(workerID, messages...)
}

// running fires one parcel and returns its delivery, which a worker runs.
func (b *testBundle) running() *waybill.Delivery {
	b.Helper()
	taken := b.take(b.claimed(1)...)
	equal(b, "taken rows", len(taken), 1)
	return taken[0]
}

func (b *testBundle) release(delay time.Duration, messages ...waybill.Message) int {
	b.Helper()
	released, err := b.Store.Release(b.ctx, store.ReleaseRequest{Claims: messages, Delay: delay})
	return valueOf(b, released, err)
}

func (b *testBundle) extend(claim waybill.Message, lease time.Duration) bool {
	b.Helper()
	held, err := b.Store.Extend(b.ctx, claim, lease)
	return valueOf(b, held, err)
}

func (b *testBundle) ack(acks ...store.Ack) []store.AckResult {
	b.Helper()
	results, err := b.Store.Ack(b.ctx, acks)
	b.must(err)
	equal(b, "number of answers", len(results), len(acks))
	return results
}

// record acknowledges a run and fails the test unless the ack is recorded.
func (b *testBundle) record(d *waybill.Delivery, ack store.Ack) {
	b.Helper()
	ack.Message = d.Claim()
	equal(b, "ack", b.ack(ack), []store.AckResult{store.Recorded})
}

// settle fires a parcel for receiver a, and ends its delivery with the status.
func (b *testBundle) settle(status waybill.Status) store.Delivery {
	b.Helper()
	if status == waybill.Cancelled {
		rows := b.parcels(1)
		id := rows[len(rows)-1].ID
		cancelled, _, err := b.Store.Cancel(b.ctx, store.Filter{IDs: []int64{id}})
		equal(b, "cancelled", valueOf(b, cancelled, err), 1)
		return b.delivery(id)
	}
	d := b.running()
	b.record(d, store.Ack{Status: status})
	return b.delivery(d.ID)
}

func (b *testBundle) find(filter store.Filter) []store.Delivery {
	b.Helper()
	found, err := b.Store.Deliveries(b.ctx, filter)
	return valueOf(b, found, err)
}

func (b *testBundle) delivery(id int64) store.Delivery {
	b.Helper()
	found := b.find(store.Filter{IDs: []int64{id}})
	equal(b, "deliveries with the id", len(found), 1)
	return found[0]
}

func (b *testBundle) history(filter store.HistoryFilter) []store.Attempt {
	b.Helper()
	found, err := b.Store.History(b.ctx, filter)
	return valueOf(b, found, err)
}

func (b *testBundle) events() []*waybill.Event {
	b.Helper()
	events, err := b.Store.Events(b.ctx, store.EventFilter{Limit: 1000})
	return valueOf(b, events, err)
}

// unchanged fails the test if f changes a delivery or the history.
func (b *testBundle) unchanged(f func()) {
	b.Helper()
	read := func() []any {
		return []any{b.rows(), b.find(store.Filter{Limit: 1000}), b.history(store.HistoryFilter{Limit: 1000})}
	}
	before := read()
	f()
	if after := read(); !reflect.DeepEqual(before, after) {
		b.Fatalf("the rows changed\nfrom %+v\nto   %+v", before, after)
	}
}

// equal fails the test unless got is want.
func equal[T any](b *testBundle, what string, got, want T) {
	b.Helper()
	if !reflect.DeepEqual(got, want) {
		b.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}

// sameIDs compares without regard to order.
func sameIDs(b *testBundle, what string, got, want []int64) {
	b.Helper()
	got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		b.Fatalf("%s: got ids %v, want %v", what, got, want)
	}
}

// near fails the test unless got is within the tolerance of want.
func near(b *testBundle, what string, got, want time.Time) {
	b.Helper()
	if got.IsZero() || got.Sub(want).Abs() > tolerance {
		b.Fatalf("%s: got %s, want about %s", what, got, want)
	}
}

func wantErr(b *testBundle, what string, err error) {
	b.Helper()
	if err == nil {
		b.Fatalf("%s: got no error", what)
	}
}

func messagesOf(rows []store.Claimed) []waybill.Message {
	messages := make([]waybill.Message, len(rows))
	for i, row := range rows {
		messages[i] = row.Message
	}
	return messages
}

func claimedIDs(rows []store.Claimed) []int64 {
	var ids []int64
	for _, row := range rows {
		ids = append(ids, row.DeliveryID)
	}
	return ids
}

func deliveryIDs(deliveries []store.Delivery) []int64 {
	var ids []int64
	for _, d := range deliveries {
		ids = append(ids, d.ID)
	}
	return ids
}

// message returns the claim of a row.
func (r Row) message() waybill.Message {
	return waybill.Message{DeliveryID: r.ID, ClaimedBy: r.ClaimedBy, ClaimedAt: r.ClaimedAt}
}
