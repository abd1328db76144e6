package asynq_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// storeOnly is the store of a tool without the program's declarations.
type storeOnly struct{ store.Store }

func (s storeOnly) Info() store.Info {
	info := s.Store.Info()
	info.Registry = waybill.NewRegistry("shop")
	return info
}

func (b *inspectBundle) record(taskType string, ids ...string) {
	for _, id := range ids {
		_, err := b.outbox.EnqueueNow(b.Context(), hibiken.NewTask(taskType, nil), hibiken.Queue(b.queue), hibiken.TaskID(id))
		b.ok(err)
	}
}

func (b *inspectBundle) status() *ops.Report {
	b.Helper()
	report, err := ops.Status(b.Context(), storeOnly{b.store}, nil)
	b.ok(err)
	return report
}

func (b *inspectBundle) deliveryOf(task string) *ops.DeliveryDetails {
	b.Helper()
	id, err := ops.FindTask(b.Context(), b.store, task)
	b.ok(err)
	delivery, err := ops.Delivery(b.Context(), b.store, id, false)
	b.ok(err)
	return delivery
}

func (b *inspectBundle) awaitDeleted(task string) {
	b.Helper()
	poll.Until(b.T, task+" is cancelled", func() bool { return b.deliveryOf(task).Status == waybill.Cancelled })
}

// retries checks which tasks the handler gets after a retry.
func (b *inspectBundle) retries(filter store.Filter, want ...string) {
	b.Helper()
	_, _, err := ops.Retry(b.Context(), storeOnly{b.store}, filter, ops.Action{By: "ann"})
	b.ok(err)
	if got := slices.Sorted(slices.Values(b.work())); !slices.Equal(got, want) {
		b.Errorf("after a retry of %+v, the tasks %v ran, want %v", filter, got, want)
	}
}

func TestTaskDeletedFromTheArchiveRunsOnlyByID(t *testing.T) {
	services.RequireRedis(t)
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		b.record("skip", "deleted", "kept", "run")
		b.work()
		b.record("skip", "archived")
		b.awaitCopy("archived")
		b.ok(b.inspector.ArchiveTask(b.queue, "archived"))

		b.ok(b.plain.RunTask(b.queue, "run")) // it waits in the paused queue, and its row is still failed
		for _, id := range []string{"deleted", "archived"} {
			b.ok(b.plain.DeleteTask(b.queue, id))
		}
		b.awaitDeleted("deleted")
		b.awaitDeleted("archived")
		deleted := b.deliveryOf("deleted")
		if failed := b.status().Failed; failed != 2 || deleted.Fix != "" || !strings.Contains(deleted.Text, "deleted in Asynq") {
			b.Errorf("%d have failed, want 2; the deleted task has the text %q and the advice %q", failed, deleted.Text, deleted.Fix)
		}
		receiver := stored.AsynqOutbox(b.queue)
		b.retries(store.Filter{Receiver: receiver}, "kept", "run")
		b.retries(store.Filter{Receiver: receiver, Status: waybill.Cancelled})
		b.retries(store.Filter{IDs: []int64{deleted.ID}, Status: waybill.Cancelled}, "deleted")
	})
}

// The Outbox compares the archive with its records only after a change. These deletes do not change the archive's size.
func TestDeleteFromAnIdleArchiveIsNoticed(t *testing.T) {
	services.RequireRedis(t)
	bubble.Slow(t)
	t.Parallel()
	const look = 10 * time.Second
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		archivePlain := func(id string, at time.Time) {
			b.ok(b.redis.ZAdd(b.Context(), "asynq:{"+b.queue+"}:archived", redis.Z{Score: float64(at.Unix()), Member: id}).Err())
		}
		wantDeleted := func(id string) {
			b.Helper()
			time.Sleep(look)
			if got := b.deliveryOf(id).Status; got != waybill.Cancelled {
				b.Fatalf("task %q is %s, want cancelled", id, got)
			}
		}
		b.record("skip", "kept", "for a newer one", "in the same second", "run")
		b.work()

		time.Sleep(2 * look)
		b.ok(b.plain.DeleteTask(b.queue, "for a newer one"))
		archivePlain("newer", time.Now())
		wantDeleted("for a newer one")

		second := time.Now()
		archivePlain("z", second)
		time.Sleep(look)
		b.ok(b.plain.DeleteTask(b.queue, "in the same second"))
		archivePlain("a", second) // it sorts before the newest task
		wantDeleted("in the same second")

		b.ok(b.plain.RunTask(b.queue, "run")) // it waits in the paused queue
		time.Sleep(3 * look)
		b.ok(b.plain.DeleteTask(b.queue, "run"))
		wantDeleted("run")

		ids := []string{"first", "second", "third"} // each is archived and deleted between two looks
		b.record("skip", ids...)
		time.Sleep(2 * look)
		for _, id := range ids {
			b.ok(b.inspector.ArchiveTask(b.queue, id))
			b.ok(b.plain.DeleteTask(b.queue, id))
			wantDeleted(id)
		}
	})
}

func TestTaskThatRedisLosesOrTrimsStaysFailed(t *testing.T) {
	services.RequireRedis(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		b.start()
		prefix := "asynq:{" + b.queue + "}:"
		b.record("skip", "lost")
		b.work()
		b.ok(b.redis.Del(t.Context(), b.redis.Keys(t.Context(), prefix+"*").Val()...).Err())

		b.ok(b.inspector.PauseQueue(b.queue))
		b.record("skip", "trimmed")
		b.work()
		filledAt := time.Now().Unix() + 1
		var plain []redis.Z
		for i := range 9_998 {
			plain = append(plain, redis.Z{Score: float64(filledAt), Member: fmt.Sprint("plain-", i)})
		}
		b.ok(b.redis.ZAdd(t.Context(), prefix+"archived", plain...).Err())
		poll.Until(t, "a later second", func() bool { return time.Now().Unix() > filledAt })
		b.ok(b.inspector.UnpauseQueue(b.queue))
		b.record("skip", "deleted")
		poll.Until(t, "the task has its record", func() bool {
			return b.redis.ZScore(t.Context(), prefix+"waybill:archived", "deleted").Err() == nil
		})
		if _, err := b.plain.GetTaskInfo(b.queue, "trimmed"); err == nil {
			t.Fatal("Asynq has not trimmed its archive")
		}

		b.ok(b.plain.DeleteTask(b.queue, "deleted"))
		b.awaitDeleted("deleted")
		for _, task := range []string{"lost", "trimmed"} {
			if got := b.deliveryOf(task).Status; got != waybill.Failed {
				t.Errorf("task %s is %s, want failed", task, got)
			}
		}
	})
}

// inRedis returns the ids of the tasks that Redis has in any form.
func (b *inspectBundle) inRedis() (ids []string) {
	prefix := "asynq:{" + b.queue + "}:"
	for _, key := range b.redis.Keys(b.Context(), prefix+"t:*").Val() {
		ids = append(ids, strings.TrimPrefix(key, prefix+"t:"))
	}
	ids = slices.Concat(ids, b.redis.HKeys(b.Context(), prefix+"waybill:archived:notes").Val(),
		b.redis.ZRange(b.Context(), prefix+"waybill:archived", 0, -1).Val(), b.redis.ZRange(b.Context(), prefix+"archived", 0, -1).Val())
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

func (b *inspectBundle) prune() {
	b.Helper()
	time.Sleep(2 * time.Second)
	_, err := b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Second})
	b.ok(err)
}

func TestArchivedCopyIsDeletedWithItsEvent(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		b.record("skip", "failed", "unrecorded")
		b.work()
		b.record("skip", "archived")
		b.awaitCopy("archived")
		b.ok(b.inspector.ArchiveTask(b.queue, "archived"))
		b.prune()
		b.ok(b.redis.HDel(b.Context(), "asynq:{"+b.queue+"}:waybill:archived:notes", "unrecorded").Err())

		pruned, err := b.plain.GetTaskInfo(b.queue, "failed")
		b.ok(err)
		client := hibiken.NewClientFromRedisClient(b.redis)
		for id, headers := range map[string]map[string]string{"plain": nil, "with copied headers": pruned.Headers} {
			_, err := client.Enqueue(hibiken.NewTaskWithHeaders("skip", nil, headers), hibiken.Queue(b.queue), hibiken.TaskID(id))
			b.ok(err)
		}
		b.record("skip", "recent")
		b.work()

		time.Sleep(61 * time.Second)
		if got, want := b.inRedis(), []string{"plain", "recent", "with copied headers"}; !slices.Equal(got, want) {
			b.Errorf("a minute after the prune, Redis has the tasks %q, want %q", got, want)
		}
		if got := b.deliveryOf("recent").Status; got != waybill.Failed {
			b.Errorf("the task that was not pruned is %s", got)
		}
	})
}

func TestAKeptFailureLeavesTheArchiveAndCanStillBeRetried(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		b.record("skip", "failed")
		b.work()
		time.Sleep(2 * time.Second)
		_, err := b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Second, KeepFailures: true})
		b.ok(err)
		time.Sleep(61 * time.Second)
		if got := b.inRedis(); len(got) != 0 || b.deliveryOf("failed").Status != waybill.Failed {
			b.Fatalf("Redis has %q, and the task is %s", got, b.deliveryOf("failed").Status)
		}
		b.ok(b.inspector.RunTask(b.queue, "failed"))
		b.work()
		if got := b.inRedis(); !slices.Equal(got, []string{"failed"}) {
			b.Errorf("after it has failed again, Redis has %q", got)
		}
	})
}

// docs/retention.md advises Asynq's own DeleteTask for the copies that outlast their events.
func TestAsynqDeletesCopiesThatOutlastTheirEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		b.start()
		_, err := b.outbox.EnqueueNow(t.Context(), hibiken.NewTask("mail", nil),
			hibiken.Queue(b.queue), hibiken.TaskID("completed"), hibiken.Retention(time.Hour))
		b.ok(err)
		b.record("fail", "cancelled")
		b.work()
		_, _, err = ops.Cancel(t.Context(), b.store, store.Filter{IDs: []int64{b.deliveryOf("cancelled").ID}}, ops.Action{By: "ann"})
		b.ok(err)
		b.prune()
		for _, id := range []string{"completed", "cancelled"} {
			b.ok(b.plain.DeleteTask(b.queue, id))
		}
		if got := b.inRedis(); len(got) > 0 {
			t.Errorf("Redis has the tasks %q", got)
		}
	})
}

func TestStatusNamesAsynqsPauseAndResumeEndsIt(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) { // its queue is paused
		b.start()
		b.record("mail", "first")
		poll.Until(b.T, "the status has the pause", func() bool { return len(b.status().Pauses) == 1 })
		report := b.status()
		pause, queue := report.Pauses[0], report.Receivers[0]
		if pause.AsynqQueue != b.queue || queue.State != "paused" || queue.DoneIn != 0 || !report.OK {
			b.Errorf("pause %+v, state %q, done in %v, problems %v", pause, queue.State, queue.DoneIn, report.Problems)
		}
		if _, err := ops.Resume(b.Context(), storeOnly{b.store}, "", queue.Key, ops.Action{DryRun: true}); err != nil {
			b.Fatal(err)
		}
		b.wantState("first", "pending")

		ended, err := ops.Resume(b.Context(), storeOnly{b.store}, "", queue.Key, ops.Action{By: "ann"})
		if !ended || err != nil || len(b.status().Pauses) != 0 {
			b.Fatalf("resumed: %v, %v; pauses: %v", ended, err, b.status().Pauses)
		}
		poll.Until(b.T, "the task has run", func() bool { return b.deliveryOf("first").Status == waybill.Succeeded })

		b.ok(b.plain.PauseQueue(b.queue)) // the earlier request does not end this pause
		poll.Until(b.T, "the status has the next pause", func() bool { return len(b.status().Pauses) == 1 })
		b.ok(b.plain.UnpauseQueue(b.queue))
		poll.Until(b.T, "the status has no pause", func() bool { return len(b.status().Pauses) == 0 })
	})
}
