package ops_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var (
	annsEvents = ops.EraseRequest{PayloadKey: "customer.email", PayloadValue: "ann@example.org"}
	delivered  = store.Ack{Status: waybill.Succeeded}
)

// onEachErasure keeps the events from waiting for a first receiver, which they would because crm only gets them through "*".
func onEachErasure(t *testing.T, test func(*storeBundle)) {
	onEachStore(t, func(b *storeBundle) {
		b.reg.AllowUnmatched("order.placed", "crm.failed", "a")
		test(b)
	})
}

func orderOf(name string) waybill.Envelope {
	return waybill.Envelope{Event: waybill.Event{
		Name: "order.placed", Payload: fmt.Appendf(nil, `{"customer":{"email":"%s@example.org"}}`, name), Headers: map[string]string{"for": name},
	}}
}

func (b *storeBundle) fireOne(ctx context.Context, event any) int64 {
	b.Helper()
	ids, err := b.FireAll(ctx, event)
	b.must(err)
	return ids[0]
}

func (b *storeBundle) erases(request ops.EraseRequest, action ops.Action, want ...int64) {
	b.Helper()
	erased, err := ops.Erase(b.Context(), b, request, action)
	b.must(err)
	equal(b, "erased", erased.Events, want)
}

func (b *storeBundle) refusesErasure(request ops.EraseRequest, action ops.Action, parts ...string) {
	b.Helper()
	before := b.db.Count(`event WHERE payload IS NULL`)
	_, err := ops.Erase(b.Context(), b, request, action)
	if wantError(b, err, parts...); !errors.As(err, new(*ops.InputError)) || b.db.Count(`event WHERE payload IS NULL`) != before {
		b.Errorf("%v isn't a refusal that has changed nothing", err)
	}
}

// traces counts the rows that contain a text.
func (b *storeBundle) traces(text string) int {
	b.Helper()
	like := ` LIKE '%` + text + `%'`
	return b.db.Count(`event WHERE concat(payload, '')`+like+` OR concat(headers, '')`+like) + b.db.Count(`history WHERE error`+like+` OR answer`+like)
}

// quote writes the failure event of an event, as a worker would.
func (b *storeBundle) quote(event int64, name, payload string) int64 {
	id := b.fireOne(b.Context(), waybill.Event{Name: name, Payload: []byte(`{"error":"no ann@example.org","event_payload":` + payload + `}`)})
	b.db.Exec(fmt.Sprintf(`UPDATE #event SET causation_id = %d WHERE id = %d`, event, id))
	b.db.Exec(fmt.Sprintf(`UPDATE #history SET failure_event = '%s' WHERE event_id = %d AND outcome = 'failed'`, name, event))
	return id
}

func TestEraseLeavesRowsAndDedupeKeys(t *testing.T) {
	onEachErasure(t, func(b *storeBundle) {
		order := orderOf("ann")
		order.DedupeKey = "order-7"
		ann := b.fireOne(b.Context(), order)
		b.end("crm", store.Ack{Status: waybill.Failed, Error: "no ann@example.org", Answer: "404 ann@example.org"})
		failure := b.quote(ann, "crm.failed", `{}`)
		b.fireOne(b.Context(), orderOf("joann"))
		b.end("crm", store.Ack{Status: waybill.Succeeded, Answer: "200 hello joann"})
		b.refusesErasure(annsEvents, byAnn, "1 event has a failed delivery", fmt.Sprint("cancel --status failed --event ", ann))
		b.cancels(1, store.Filter{Events: []int64{ann}, Status: waybill.Failed}, ops.Action{})

		before, rows := b.traces("ann"), b.db.Count("history")
		b.erases(annsEvents, ops.Action{DryRun: true}, ann, failure)
		equal(b, "after the dry run", b.traces("ann"), before)
		b.erases(annsEvents, ops.Action{By: "dpo", Reason: "ticket 381"}, ann, failure)
		equal(b, "what is left, all of it Joann's", []int{b.traces("ann"), b.traces("joann"), b.db.Count("history")}, []int{2, 2, rows})

		records, err := b.Events(b.Context(), store.EventFilter{Name: "waybill.action"})
		b.must(err)
		equal(b, "record", string(records[1].Payload),
			fmt.Sprintf(`{"action":"erase","by":"dpo","reason":"ticket 381","filter":{"events":[%d,%d]},"events":2}`, ann, failure))
		b.erases(ops.EraseRequest{Events: []int64{ann}}, byAnn)
		b.retries(0, store.Filter{Events: []int64{ann}, Status: waybill.Cancelled}, byAnn)
		_, _ = b.FireAll(b.Context(), order)
		equal(b, "after a duplicate", b.traces("ann"), 2)
		_, err = ops.Event(b.Context(), b, ann, true)
		b.must(err)

		_, err = ops.Erase(b.Context(), b, ops.EraseRequest{Events: []int64{records[1].ID}}, byAnn)
		wantError(b, err, "log of actions")
		b.erases(ops.EraseRequest{PayloadKey: "by", PayloadValue: "dpo"}, byAnn)
	})
}

func TestEraseSelects(t *testing.T) {
	onEachErasure(t, func(b *storeBundle) {
		ctx, keyed := b.Context(), orderOf("ben")
		keyed.DedupeKey = "order-7"
		byKey := b.fireOne(ctx, keyed)
		byCorrelation := b.fireOne(waybill.WithCorrelation(ctx, "req-7"), orderOf("ben"))
		byID := b.fireOne(waybill.WithCorrelation(ctx, "req-77"), orderOf("ben"))
		escaped := b.fireOne(ctx, waybill.Event{Name: "a", Payload: []byte(`{"nul":"\u0000","customer":{"email":"ann\u0040example.org"}}`)})
		orphan := b.quote(1e6, "crm.failed", string(orderOf("ann").Event.(waybill.Event).Payload))
		emptied := b.fireOne(ctx, orderOf("ann"))
		b.end("crm", delivered)
		b.db.Exec(fmt.Sprint(`UPDATE #event SET payload = NULL WHERE id = `, emptied))

		b.erases(ops.EraseRequest{DedupeKey: "order-7"}, byAnn, byKey)
		b.erases(ops.EraseRequest{CorrelationID: "req-7"}, byAnn, byCorrelation)
		b.erases(ops.EraseRequest{Events: []int64{byID, byID}}, byAnn, byID)
		erased, err := ops.Erase(ctx, b, annsEvents, byAnn)
		equal(b, "by payload", []any{erased, err}, []any{ops.Erased{Events: []int64{escaped, orphan}, Unsearched: 1}, nil})
		b.erases(ops.EraseRequest{Events: []int64{emptied}}, byAnn, emptied)

		for _, request := range []ops.EraseRequest{{}, {Events: []int64{}}, {Events: []int64{1}, DedupeKey: "a"}, {DedupeKey: "a", CorrelationID: "a"}} {
			b.refusesErasure(request, byAnn, "exactly one way")
		}
		b.refusesErasure(ops.EraseRequest{PayloadKey: "email"}, byAnn, "a key and a value")
		b.refusesErasure(ops.EraseRequest{CorrelationID: "\x00"}, byAnn, "valid text")
		wantError(b, b.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := ops.Erase(ctx, in, annsEvents, byAnn)
			return err
		}), "outside of it")
	})
}

// Other searches end after the newest 100,000 events.
func TestEraseSearchesAllEvents(t *testing.T) {
	onEachErasure(t, func(b *storeBundle) {
		ctx := waybill.WithCorrelation(b.Context(), "req-7")
		want := []int64{b.fireOne(ctx, orderOf("ann"))}
		b.end("crm", delivered)
		b.db.Exec(`INSERT INTO #event (uid, name, version, payload, recorded_at, correlation_id)
			WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 320)
			SELECT uid, name, version, '{}', recorded_at, 'other' FROM #event, n AS a, n AS b`)
		want = append(want, b.fireOne(ctx, orderOf("ann")))
		b.end("crm", delivered)
		b.erases(ops.EraseRequest{CorrelationID: "req-7"}, ops.Action{DryRun: true}, want...)
		b.erases(annsEvents, byAnn, want...)
	})
}

func TestEraseRefusesUnfinishedWork(t *testing.T) {
	onEachErasure(t, func(b *storeBundle) {
		ctx := b.Context()
		done := b.fireOne(ctx, orderOf("ann"))
		b.end("crm", failed)
		b.cancels(1, store.Filter{Status: waybill.Failed}, byAnn)
		failure := b.quote(done, "crm.failed", `{}`)
		unreceived := b.fireOne(ctx, waybill.Event{Name: "new.name", Payload: orderOf("ann").Event.(waybill.Event).Payload})
		b.end("crm", delivered)
		b.retries(1, store.Filter{Events: []int64{failure}, Status: waybill.Succeeded}, byAnn)
		b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('order.placed', '{"customer": {"email": "ann@example.org"}}')`)
		var open int64
		b.must(b.Transaction(ctx, "", func(ctx context.Context, tx any, in store.Store) (err error) {
			open, err = batch.Start(ctx, in, port.TxOf(tx), orderOf("ann"), []int64{failure})
			return err
		}))
		for _, action := range []ops.Action{byAnn, {DryRun: true}} {
			b.refusesErasure(annsEvents, action,
				fmt.Sprintf("cancel --event %d,%d`", failure, unreceived), "incoming delete 1`", fmt.Sprintf("batches cancel %d`", open))
		}

		b.cancels(1, store.Filter{Events: []int64{failure, unreceived}}, byAnn)
		_, err := ops.DeleteIncoming(ctx, b, ops.IncomingFilter{IDs: []int64{1}}, byAnn)
		b.must(err)
		_, err = ops.CancelBatch(ctx, b, open, byAnn)
		b.must(err)
		b.erases(annsEvents, byAnn, done, failure, unreceived)
	})
}

func TestEraseOnlyErasesWhatItsPreviewCounted(t *testing.T) {
	onEachErasure(t, func(b *storeBundle) {
		first := b.fireOne(b.Context(), orderOf("ann"))
		b.end("crm", delivered)
		preview := func() ops.Action {
			action := ops.Action{DryRun: true, Set: new(ops.Set)}
			_, err := ops.Erase(b.Context(), b, annsEvents, action)
			b.must(err)
			set, err := ops.ParseSet(action.Set.String())
			b.must(err)
			return ops.Action{Set: set}
		}
		confirmed := preview()
		b.retries(1, store.Filter{Status: waybill.Succeeded, Receiver: "crm"}, byAnn)
		b.refusesErasure(annsEvents, confirmed, "unfinished")
		b.end("crm", failed)
		b.cancels(1, store.Filter{Status: waybill.Failed}, byAnn)
		failure := b.quote(first, "crm.failed", `{}`)
		b.end("crm", delivered)
		b.refusesErasure(annsEvents, confirmed, "start again")

		confirmed = preview()
		b.fireOne(b.Context(), orderOf("ann"))
		b.end("crm", delivered)
		b.erases(annsEvents, confirmed, first, failure)
		b.erases(annsEvents, confirmed)
	})
}

// beforeTransactions calls a function before each transaction.
type beforeTransactions struct {
	store.Store
	call func()
}

func (s beforeTransactions) Transaction(ctx context.Context, txType string, f func(context.Context, any, store.Store) error) error {
	s.call()
	return s.Store.Transaction(ctx, txType, f)
}

// The retry begins after the erasure has checked the event, and only commits once the erasure has met its lock.
func TestEraseSparesAnEventThatARetryReopens(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		b := setupStore(t, db)
		retried, other := b.fireOne(b.Context(), orderOf("ann")), b.fireOne(b.Context(), orderOf("ann"))
		b.end("crm", delivered)
		db.Exec(`DELETE FROM #unmatched`)
		in, tx := db.Begin(b.Store)
		defer tx.Rollback()
		calls := 0
		racing := beforeTransactions{b, func() {
			switch calls++; calls {
			case 1:
				_, err := in.Retry(b.Context(), store.Filter{Events: []int64{retried}, Status: waybill.Succeeded})
				b.must(err)
			case 2:
				b.must(tx.Commit())
			}
		}}
		erased, err := ops.Erase(b.Context(), racing, annsEvents, byAnn)
		wantError(t, err, "unfinished")
		equal(t, "erased, and payloads left", []any{erased.Events, b.traces("ann@example")}, []any{[]int64{other}, 1})
	})
}

func TestEraseHasTheArchivedCopyOfATaskDeleted(t *testing.T) {
	onEachErasure(t, func(b *storeBundle) {
		id := b.fire(1)[0]
		b.cancels(1, store.Filter{Events: []int64{id}}, byAnn)
		b.db.Exec(`UPDATE #event SET name = '`+stored.AsynqOutbox("default")+`', headers = $1 WHERE name = 'order.placed'`,
			`{"`+stored.AsynqHeader+`":"{\"id\":\"task-1\"}"}`)
		b.erases(ops.EraseRequest{Events: []int64{id}}, byAnn, id)
		equal(b, "tasks for the Outbox to delete", b.db.Count("pruned_task"), 1)
	})
}

func TestAnErasureStaysInItsServiceAndLooksIntoLists(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		open := func(service string) store.Store {
			reg := waybill.NewRegistry(service)
			reg.AllowUnmatched("*")
			return db.Open(reg)
		}
		shop, billing, tool := open("shop"), open("billing"), open("")
		for i, st := range []store.Store{shop, shop, billing} {
			event := waybill.Event{Name: fmt.Sprint("mail.", i), Payload: []byte(`{"to":[{"mail":["bob","ann"]}]}`)}
			if _, err := st.FireAll(t.Context(), event); err != nil {
				t.Fatal(err)
			}
		}
		ann, dry := ops.EraseRequest{PayloadKey: "to.mail", PayloadValue: "ann"}, ops.Action{DryRun: true}
		if _, err := ops.Erase(t.Context(), tool, ann, dry); !errors.As(err, new(*ops.InputError)) {
			t.Errorf("without a service, the error is %v", err)
		}
		if found, err := ops.Erase(t.Context(), shop, ann, dry); len(found.Events) != 2 || found.OfOthers != 1 || err != nil {
			t.Errorf("the shop finds %+v: %v", found, err)
		}
		ann.EventName = "mail.1"
		db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('other', '{"to":{"mail":"ann"}}')`)
		if found, err := ops.Erase(t.Context(), tool, ann, dry); len(found.Events) != 1 || err != nil {
			t.Errorf("one name finds %+v: %v", found, err)
		}
	}, stores.Options{Shared: true})
}
