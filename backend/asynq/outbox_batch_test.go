package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

func TestTasksAreMembersOfABatchAndFollowIt(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		inQueue := hibiken.Queue(b.queue)
		inTx := func(ctx context.Context, f func(waybill.Tx) error) error {
			return b.store.Transaction(ctx, "", func(_ context.Context, tx any, _ store.Store) error { return f(port.TxOf(tx)) })
		}
		published := make(chan string, 10)
		mux := hibiken.NewServeMux()
		mux.Handle("skip", b.handler)
		mux.Handle("resize", b.handler)
		mux.HandleFunc("fill", func(ctx context.Context, _ *hibiken.Task) error {
			return inTx(ctx, func(tx waybill.Tx) error {
				id, err := b.outbox.Fire(ctx, tx, hibiken.NewTask("resize", nil), inQueue, hibiken.ProcessIn(20*time.Second))
				b.ok(err)
				return batch.AddToCurrent(ctx, b.store, tx, id)
			})
		})
		mux.HandleFunc("publish", func(ctx context.Context, task *hibiken.Task) error {
			result, _ := batch.ResultFrom(ctx)
			published <- fmt.Sprintf("%q %+v", task.Payload(), result)
			return nil
		})
		b.handler = mux
		b.start()

		b.ok(inTx(b.Context(), func(tx waybill.Tx) error {
			var ids []int64
			for _, kind := range []string{"resize", "skip", "fill", "deleted"} {
				id, err := b.outbox.Fire(b.Context(), tx, hibiken.NewTask(kind, nil), inQueue, hibiken.TaskID(kind))
				b.ok(err)
				ids = append(ids, id)
			}
			then, err := b.outbox.Event(hibiken.NewTask("publish", []byte("\xff7")), inQueue)
			b.ok(err)
			_, err = batch.Start(b.Context(), b.store, tx, then, ids, batch.Options{Name: "album"})
			return err
		}))
		b.ok(b.inspector.DeleteTask(b.queue, "deleted"))
		b.ok(b.inspector.UnpauseQueue(b.queue))
		time.Sleep(15 * time.Second)
		if len(published) > 0 {
			b.Fatalf("published early: %s", <-published)
		}
		time.Sleep(15 * time.Second)
		const want = `"\xff7" {ID:1 Name:album Succeeded:3 Failed:1 Cancelled:1}`
		if len(published) != 1 {
			b.Fatalf("published %d times", len(published))
		}
		if got := <-published; got != want {
			b.Errorf("got %s, want %s", got, want)
		}

		_, err := b.outbox.Event(hibiken.NewTask("publish", nil), inQueue, hibiken.TaskID("7"))
		if !strings.Contains(fmt.Sprint(err), "remove its TaskID") {
			b.Errorf("a following task with an id: %v", err)
		}
	})
}

func TestFireReturnsTheEventThatHoldsTheKey(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		fire := func(key hibiken.Option) (id int64, err error) {
			b.ok(b.store.Transaction(b.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
				id, err = b.outbox.Fire(ctx, port.TxOf(tx), hibiken.NewTask("skip", nil), hibiken.Queue(b.queue), key)
				return nil
			}))
			return id, err
		}
		keys := map[error]hibiken.Option{hibiken.ErrTaskIDConflict: hibiken.TaskID("7"), hibiken.ErrDuplicateTask: hibiken.Unique(time.Hour)}
		holders := map[error]int64{}
		for conflict, key := range keys {
			id, err := fire(key)
			b.ok(err)
			holders[conflict] = id
		}
		check := func(state string) {
			for conflict, key := range keys {
				if id, err := fire(key); id != holders[conflict] || !errors.Is(err, conflict) {
					b.Errorf("%s with %v: got event %d and %v, want event %d and %v", state, key, id, err, holders[conflict], conflict)
				}
			}
		}
		check("pending")
		b.ok(b.inspector.UnpauseQueue(b.queue))
		b.awaitInRedis("7", hibiken.TaskStateArchived)
		time.Sleep(time.Second)
		check("archived")
	})
}
