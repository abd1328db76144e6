package asynq_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// inspectBundle is a program with a paused queue. Tasks run only during work.
type inspectBundle struct {
	*outboxBundle
	store     store.Store
	db        *stores.Database
	inspector *asynq.Inspector
	plain     *hibiken.Inspector

	mu      sync.Mutex
	runs    []string // id and payload
	blocked []chan struct{}
}

var shared = stores.Options{Shared: true, Conns: 4, Timeout: time.Minute}

func inspectStores(t *testing.T, test func(*inspectBundle)) {
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setupInspect(t, db)) }, shared)
}

func setupInspect(t *testing.T, db *stores.Database) *inspectBundle {
	b := &inspectBundle{outboxBundle: setupWithoutStore(t, services.Redis(t)), store: db.Open(waybill.NewRegistry("shop")), db: db}
	b.config.Concurrency, b.config.ShutdownTimeout = 40, 100*time.Millisecond
	b.config.RetryDelayFunc = func(int, error, *hibiken.Task) time.Duration { return 1000 * time.Hour }
	b.handler = hibiken.HandlerFunc(b.handle)
	var err error
	b.outbox, err = asynq.NewOutbox(b.store, connection{connect(t, b.redisURL)}, b.config, asynq.OutboxOptions{Logger: db.Logger})
	b.ok(err)
	b.inspector, err = asynq.NewInspector(struct{ store.Store }{b.store}, connection{b.redis})
	b.ok(err)
	b.plain = hibiken.NewInspectorFromRedisClient(b.redis)
	b.ok(b.inspector.PauseQueue(b.queue))
	return b
}

func (b *inspectBundle) ok(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *inspectBundle) handle(ctx context.Context, task *hibiken.Task) error {
	release := make(chan struct{})
	b.mu.Lock()
	b.runs = append(b.runs, strings.TrimSpace(task.ResultWriter().TaskID()+" "+string(task.Payload())))
	if task.Type() == "block" {
		b.blocked = append(b.blocked, release)
	}
	b.mu.Unlock()
	switch task.Type() {
	case "fail":
		return errors.New("mail server busy")
	case "skip":
		return hibiken.SkipRetry
	case "revoke":
		return hibiken.RevokeTask
	case "block":
		select {
		case <-release:
		case <-b.Context().Done():
		}
	}
	_, err := task.ResultWriter().Write([]byte("sent"))
	return err
}

// work ends the active tasks and runs the pending ones. Those of type block stay active.
func (b *inspectBundle) work() (runs []string) {
	b.Helper()
	b.mu.Lock()
	for _, release := range b.blocked {
		close(release)
	}
	b.blocked = nil
	b.mu.Unlock()
	b.ok(b.inspector.UnpauseQueue(b.queue))
	poll.Until(b.T, "no task is pending", func() bool {
		b.mu.Lock()
		blocked := len(b.blocked)
		b.mu.Unlock()
		for _, get := range []func(string) (*hibiken.QueueInfo, error){b.inspector.GetQueueInfo, b.plain.GetQueueInfo} {
			if info, err := get(b.queue); err != nil || info.Pending > 0 || info.Active != blocked {
				return false
			}
		}
		return true
	})
	b.ok(b.inspector.PauseQueue(b.queue))
	b.mu.Lock()
	defer b.mu.Unlock()
	runs, b.runs = b.runs, nil
	return runs
}

func (b *inspectBundle) awaitCopy(id string) {
	b.Helper()
	poll.Until(b.T, "the task is in Redis", func() bool {
		_, err := b.plain.GetTaskInfo(b.queue, id)
		return err == nil
	})
}

func (b *inspectBundle) wantState(id, want string) {
	b.Helper()
	got := "none"
	if info, err := b.inspector.GetTaskInfo(b.queue, id); !errors.Is(err, hibiken.ErrTaskNotFound) {
		b.ok(err)
		got = info.State.String()
	}
	if got != want {
		b.Fatalf("the state of task %s is %s, want %s", id, got, want)
	}
}

func (b *inspectBundle) begin(level sql.IsolationLevel) *sql.Tx {
	b.Helper()
	tx, err := b.db.SQL().BeginTx(b.Context(), &sql.TxOptions{Isolation: level})
	b.ok(err)
	return tx
}
