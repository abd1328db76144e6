package asynq_test

import (
	"errors"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

func latestStores(t *testing.T, test func(*inspectBundle)) {
	flowStores(t, waybill.Flow{Ordered: true, Latest: true}, test)
}

func (b *inspectBundle) awaitReplaced(id string) {
	b.Helper()
	poll.Until(b.T, id+" is replaced", func() bool {
		_, err := b.inspector.GetTaskInfo(b.queue, id)
		return errors.Is(err, hibiken.ErrTaskNotFound)
	})
}

func TestOnlyTasksWithAKeyAreReplaced(t *testing.T) {
	latestStores(t, func(b *inspectBundle) {
		for _, id := range []string{"1", "2", "3", "4", "5", "6", "7"} {
			b.enqueue(hibiken.NewTask("skip", nil), hibiken.TaskID(id))
		}
		b.start()
		b.wantRuns("1 2 3 4 5 6 7")
		b.ok(b.inspector.RunTask(b.queue, "1"))
		b.wantRuns("1")
	})
}

func TestNewestTaskRunsAtTheEarliestTime(t *testing.T) {
	latestStores(t, func(b *inspectBundle) {
		b.enqueueKeyed("a1 a2", hibiken.ProcessIn(time.Hour), hibiken.Retention(time.Hour))
		b.enqueueKeyed("a3", hibiken.ProcessIn(5*time.Hour))
		b.start()
		b.awaitReplaced("a2")
		b.wantLists("a3:sync scheduled (0 0 1)")
		info, err := b.inspector.GetTaskInfo(b.queue, "a3")
		if b.ok(err); info.NextProcessAt.After(time.Now().Add(time.Hour + time.Minute)) {
			b.Errorf("a3 is due at %s, want the time of a1", info.NextProcessAt)
		}
		b.enqueueKeyed("a1") // the id is free again
		b.wantRuns("a1")
		b.wantLists(" (0 0 0)")
	})
}

func TestNewestTaskKeepsItsProcessAt(t *testing.T) {
	latestStores(t, func(b *inspectBundle) {
		tomorrow := time.Now().Add(24 * time.Hour).Truncate(time.Second)
		b.enqueueKeyed("a1", hibiken.ProcessIn(time.Hour))
		b.enqueueKeyed("a2", hibiken.ProcessAt(tomorrow))
		b.start()
		b.awaitReplaced("a1")
		info, err := b.inspector.GetTaskInfo(b.queue, "a2")
		if b.ok(err); !info.NextProcessAt.Equal(tomorrow) {
			b.Errorf("a2 is due at %s, want %s", info.NextProcessAt, tomorrow)
		}
	})
}

func TestNewerTaskPassesRetriedAndArchivedOnes(t *testing.T) {
	latestStores(t, func(b *inspectBundle) {
		b.start()
		b.enqueueKeyed("a1:fail")
		b.wantRuns("a1")
		b.enqueueKeyed("a2:skip")
		b.wantRuns("a2")
		b.awaitReplaced("a1")
		b.enqueueKeyed("a3")
		b.wantRuns("a3")
		b.db.Exec(`DELETE FROM #event WHERE id IN (SELECT event_id FROM #history WHERE outcome = 'succeeded')`)

		b.ok(b.inspector.RunTask(b.queue, "a2"))
		poll.Until(b.T, "Asynq retries its copy of a1", func() bool { return b.plain.RunTask(b.queue, "a1") == nil })
		b.wantRuns("")
		b.awaitReplaced("a2")
		replaced, err := b.store.Deliveries(b.Context(), store.Filter{Status: waybill.Cancelled})
		if b.ok(err); len(replaced) != 2 {
			b.Errorf("%d tasks are replaced, want a1 and a2", len(replaced))
		}
	})
}
