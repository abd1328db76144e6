package ops_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// declareQueue declares a receiver as an Asynq Outbox does. The headers of an event choose its target and delay.
func (b *storeBundle) declareQueue(queue string, flow *waybill.Flow) (key string) {
	key = stored.AsynqOutbox(queue)
	b.reg.Add(waybill.Receiver{
		Key: key, Event: key, Options: waybill.Options{Lane: "asynq-" + queue, Flow: flow},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
			target := waybill.Target{Name: event.Headers["target"]}
			if event.Headers["later"] == "true" {
				target.DueAt = time.Now().Add(24 * time.Hour)
			}
			return []waybill.Target{target}, nil
		},
	})
	b.must(b.reg.Err())
	return key
}

func (b *storeBundle) enqueue(n int, key, taskType, target string, later bool) {
	var events []any
	for i := range n {
		events = append(events, waybill.Event{Name: key, Payload: []byte("{}"), Headers: map[string]string{
			"target": target, "later": fmt.Sprint(later),
			stored.AsynqHeader: fmt.Sprintf(`{"id":"task-%d","type":%q}`, i, taskType),
		}})
	}
	_, err := b.FireAll(b.Context(), events...)
	b.must(err)
}

func (b *storeBundle) receiverInStatus(key string) *ops.Receiver {
	b.Helper()
	report, err := ops.Status(b.Context(), b, nil)
	b.must(err)
	equal(b, "warnings", report.Warnings, []string(nil))
	for _, receiver := range report.Receivers {
		if receiver.Key == key {
			return receiver
		}
	}
	b.Fatalf("the status has no receiver %s", key)
	return nil
}

func TestFiguresAreExactWithDueRetries(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		key := b.declareQueue("bulk", nil)
		b.enqueue(3, key, "mail", "mail", false)
		b.end(key, failed)
		b.enqueue(2, key, "mail", "mail", false)
		b.end(key, store.Ack{Status: waybill.Pending, Error: "busy", Wait: time.Hour})
		b.enqueue(114, key, "resize", "resize", false)
		b.end(key, store.Ack{Status: waybill.Pending, Error: "busy"})
		b.enqueue(250, key, "mail", "mail", true)
		b.enqueue(7, key, "resize", "resize", false)

		got := b.receiverInStatus(key)
		equal(b, "waiting, scheduled, retrying", []int64{got.Waiting, got.Scheduled, got.Retrying}, []int64{7, 250, 116})
		equal(b, "names", []string{got.Name, got.AsynqQueue}, []string{"queue bulk", "bulk"})
		equal(b, "types", got.TaskTypes, []ops.TaskType{
			{Type: "mail", Scheduled: 250, Retrying: 2, Failed: 3}, {Type: "resize", Waiting: 7, Retrying: 114},
		})
	})
}

func TestTasksWithKeysShowTheirTypes(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		key := b.declareQueue("bulk", &waybill.Flow{Ordered: true})
		b.enqueue(2, key, `say "hi"`, "acme", false)
		b.enqueue(1, key, "sync", "acme", false)
		equal(b, "types", b.receiverInStatus(key).TaskTypes,
			[]ops.TaskType{{Type: `say "hi"`, Waiting: 2}, {Type: "sync", Waiting: 1}})
		page, _, err := ops.List(b.Context(), b, store.Filter{Receiver: key})
		b.must(err)
		d := page[0]
		equal(b, "newest", []string{d.AsynqQueue, d.TaskType, d.TaskID, d.Target}, []string{"bulk", "sync", "task-0", "acme"})
	})
}

func TestReceiverKeyPrefersAReceiverToAQueue(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		bulk, crm := b.declareQueue("bulk", nil), b.declareQueue("crm", nil)
		for typed, want := range map[string]string{
			"bulk": bulk, "queue bulk": bulk, bulk: bulk, "crm": "crm", "queue crm": crm, "bluk": "bluk", "": "",
		} {
			got, err := console.ReceiverKey(b.Context(), b, typed)
			b.must(err)
			equal(b, typed, got, want)
		}
	})
}

func TestDoneInWaitsForRetries(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.fire(2)
		b.end("crm", store.Ack{Status: waybill.Pending, Error: "busy", Wait: time.Hour})
		b.must(b.AddTally(b.Context(), []store.Tally{{Receiver: "crm", Succeeded: 30}}))
		b.must(b.Heartbeat(b.Context(), store.Process{
			ID: "host:1:aa", Kind: "worker", Lanes: []string{"crm-lane"}, Receivers: []string{"crm"}, Slots: 1,
		}))
		if got := b.receiverInStatus("crm").DoneIn; got < 3500 || got > 3600 {
			b.Errorf("done in %.0f s, want an hour", got)
		}
	})
}

// steadyHistory repeats its attempts without end, one every 12 milliseconds.
type steadyHistory struct{ store.Store }

func (s steadyHistory) History(ctx context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	all, err := s.Store.History(ctx, filter)
	all = slices.Repeat(all, filter.Limit)[:filter.Limit]
	for i := range all {
		all[i].EndedAt = time.Now().Add(-time.Duration(i+1) * 12 * time.Millisecond)
		all[i].TakenAt = all[i].EndedAt.Add(-time.Duration(all[i].EventID) * time.Second)
	}
	return all, err
}

func TestRunsOfTaskTypesInAQueueWithKeys(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		key := b.declareQueue("bulk", &waybill.Flow{PerKey: waybill.Limit{Concurrency: 10}})
		b.end(key, failed) // the first claim only applies the rules
		b.enqueue(1, key, "old", "acme", false)
		b.end(key, store.Ack{Status: waybill.Succeeded})
		time.Sleep(2 * time.Hour)
		b.enqueue(1, key, "sync", "acme", false)
		b.end(key, store.Ack{Status: waybill.Pending, Error: "busy"})
		b.end(key, failed)
		b.enqueue(2, key, "mail", "acme", false)
		b.end(key, store.Ack{Status: waybill.Succeeded})

		report, err := ops.Status(b.Context(), b, nil)
		b.must(err)
		figures := func(st store.Store) (all []string) {
			details, err := console.Of(report).Details(b.Context(), st, key)
			b.must(err)
			for _, r := range details.TaskRuns.Types {
				all = append(all, fmt.Sprintf("%s %.2g/min %d/%d/%d %.0fs", r.Type, r.DonePerMinute, r.Succeeded, r.Errors, r.Failed, r.Run.P99))
			}
			return all
		}
		equal(b, "a quiet queue", figures(b), []string{"sync 0/min 0/2/1 0s", "mail 0.033/min 2/0/0 0s"})
		equal(b, "a busy queue", figures(steadyHistory{b}),
			[]string{"sync 0/min 0/2000/1000 2s", "mail 2e+03/min 2000/0/0 4s", "old 1e+03/min 1000/0/0 1s"})
	})
}

func TestErrorsNameTheTypesOfTheirTasks(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		bulk, keyed := b.declareQueue("bulk", nil), b.declareQueue("keyed", nil)
		b.enqueue(1, bulk, "sync", "sync", false)
		b.end(bulk, store.Ack{Status: waybill.Pending, Error: "busy"})
		b.end(bulk, store.Ack{Status: waybill.Pending, Error: "timeout after 5s"})
		b.end(bulk, store.Ack{Status: waybill.Succeeded})
		b.enqueue(30, bulk, "mail", "mail", false)
		b.end(bulk, store.Ack{Status: waybill.Failed, Error: "timeout after 5s"})
		b.enqueue(1, bulk, "resize", "resize", false)
		b.end(bulk, store.Ack{Status: waybill.Failed, Error: "timeout after 7s"})
		b.enqueue(1, keyed, "invoice", "acme", false)
		b.enqueue(1, keyed, "refund", "acme", false)
		b.end(keyed, store.Ack{Status: waybill.Failed, Error: "busy"})
		b.fire(1)
		b.end("crm", store.Ack{Status: waybill.Failed, Error: "busy"})

		causes, err := ops.Errors(b.Context(), b, time.Now().Add(-time.Hour))
		b.must(err)
		got := map[string]*[]string{}
		for _, cause := range causes {
			got[fmt.Sprint(stored.ShownName(cause.Receiver), ": ", cause.Attempts)] = cause.Types
		}
		equal(b, "types", got, map[string]*[]string{
			"queue bulk: 32": {"mail", "resize", "sync"}, "queue bulk: 1": {"sync"}, "queue keyed: 2": {"invoice", "refund"}, "crm: 1": nil,
		})
	})
}
