package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// diary is what a program sees of its tasks.
type diary struct {
	mu    sync.Mutex
	lines []string
}

func (d *diary) add(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

// read returns the sorted lines, because Asynq reports a timeout alongside the end of the run.
func (d *diary) read() []string { return slices.Sorted(slices.Values(d.inOrder())) }

func (d *diary) inOrder() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.lines)
}

// has reports whether the diary has the line, and the end of each run.
func (d *diary) has(line string) bool {
	found, running := false, 0
	for _, text := range d.read() {
		found = found || strings.HasPrefix(text, line)
		if strings.HasPrefix(text, "run") {
			running++
		}
		if strings.Contains(text, "ended") {
			running -= 2
		}
	}
	return found && running == 0
}

var errBusy = errors.New("busy")

// sameCases are what Asynq's documentation shows, and its special cases. handle is the handler
// of the task.
var sameCases = []struct {
	name   string
	opts   []hibiken.Option
	config func(*hibiken.Config)
	handle func(ctx context.Context, retried int) error
	ends   string // the beginning of the last line
	status waybill.Status
}{
	{name: "success", handle: func(context.Context, int) error { return nil }, ends: "run 0 of 25 ended: <nil>", status: waybill.Succeeded},
	{
		name: "error and retries", opts: []hibiken.Option{hibiken.MaxRetry(3)},
		handle: func(_ context.Context, retried int) error {
			if retried < 2 {
				return fmt.Errorf("attempt %d: %w", retried, errBusy)
			}
			return nil
		},
		ends: "run 2 of 3 ended: <nil>", status: waybill.Succeeded,
	},
	{
		name: "retries exhausted", opts: []hibiken.Option{hibiken.MaxRetry(2)},
		handle: func(context.Context, int) error { return errBusy },
		ends:   "error after 2 of 2: busy", status: waybill.Failed,
	},
	{
		name: "no retry", opts: []hibiken.Option{hibiken.MaxRetry(0)},
		handle: func(context.Context, int) error { return errBusy },
		ends:   "error after 0 of 0: busy", status: waybill.Failed,
	},
	{
		name:   "SkipRetry",
		handle: func(context.Context, int) error { return fmt.Errorf("bad payload: %w", hibiken.SkipRetry) },
		ends:   "error after 0 of 25: bad payload: skip retry for the task, skip", status: waybill.Failed,
	},
	{
		name:   "RevokeTask",
		handle: func(context.Context, int) error { return fmt.Errorf("no longer needed: %w", hibiken.RevokeTask) },
		ends:   "error after 0 of 25: no longer needed: revoke task, revoke", status: waybill.Cancelled,
	},
	{
		name: "error that is no failure", opts: []hibiken.Option{hibiken.MaxRetry(1)},
		config: func(c *hibiken.Config) { c.IsFailure = func(err error) bool { return !errors.Is(err, errBusy) } },
		handle: func() func(context.Context, int) error {
			runs := 0
			return func(context.Context, int) error {
				if runs++; runs%4 != 0 {
					return errBusy
				}
				return nil
			}
		}(),
		ends: "run 0 of 1 ended: <nil>", status: waybill.Succeeded,
	},
	{
		name: "panic", opts: []hibiken.Option{hibiken.MaxRetry(0)},
		handle: func(context.Context, int) error { panic("no such customer") },
		ends:   "error after 0 of 0: panic", status: waybill.Failed,
	},
	{
		name: "timeout", opts: []hibiken.Option{hibiken.MaxRetry(0), hibiken.Timeout(time.Second)},
		handle: func(ctx context.Context, _ int) error { <-ctx.Done(); return ctx.Err() },
		ends:   "error after 0 of 0: context deadline exceeded", status: waybill.Failed,
	},
	{
		name: "deadline in the past", opts: []hibiken.Option{hibiken.MaxRetry(0), hibiken.Deadline(time.Now().Add(-time.Minute))},
		handle: func(context.Context, int) error { return nil },
		ends:   "error after 0 of 0: context deadline exceeded", status: waybill.Failed,
	},
}

// TestOutboxIsLikeAsynq runs each case with asynq.Client and with an Outbox. The program must see
// the same.
func TestOutboxIsLikeAsynq(t *testing.T) {
	t.Parallel()
	for _, c := range sameCases {
		bubble.Run(t, c.name, func(t *testing.T) {
			var diaries [2]diary
			run := func(d *diary, enqueue func(b *outboxBundle, task *hibiken.Task)) *outboxBundle {
				b := setupOutbox(t)
				d.keep(b, c.config, c.handle)
				b.start()
				enqueue(b, hibiken.NewTask("report:build", []byte(`{"id": 7}`), append(c.opts, hibiken.Queue(b.queue))...))
				poll.Until(t, c.ends, func() bool { return d.has(c.ends) })
				return b
			}
			run(&diaries[0], func(b *outboxBundle, task *hibiken.Task) {
				if _, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(task); err != nil {
					t.Fatal(err)
				}
			})
			recorded := run(&diaries[1], func(b *outboxBundle, task *hibiken.Task) { b.enqueue(task) })
			if diff := cmp.Diff(diaries[0].read(), diaries[1].read()); diff != "" {
				t.Errorf("with Asynq alone and with the Outbox (-alone +outbox):\n%s", diff)
			}
			d := recorded.await(1)[0]
			if d.Status != c.status {
				t.Errorf("the delivery is %s, want %s", d.Status, c.status)
			}
			if c.name == "panic" && !strings.HasPrefix(d.LastError, "panic: no such customer (outbox_same_test.go:") {
				t.Errorf("the delivery has the error %q, want the panic with its line", d.LastError)
			}
		})
	}
}

// keep makes the program write down its runs, its middleware and its errors.
func (d *diary) keep(
	b *outboxBundle, configure func(*hibiken.Config), handle func(ctx context.Context, retried int) error,
) {
	counts := func(ctx context.Context) (int, int) {
		retried, _ := hibiken.GetRetryCount(ctx)
		most, _ := hibiken.GetMaxRetry(ctx)
		return retried, most
	}
	b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(ctx context.Context, task *hibiken.Task, err error) {
		retried, most := counts(ctx)
		text := err.Error()
		switch {
		case hibiken.IsPanicError(err):
			text = "panic"
		case errors.Is(err, hibiken.SkipRetry):
			text += ", skip"
		case errors.Is(err, hibiken.RevokeTask):
			text += ", revoke"
		}
		d.add("error after %d of %d: %s, %s %s", retried, most, text, task.Type(), task.Payload())
	})
	if configure != nil {
		configure(&b.config)
	}
	b.mux.Use(func(next hibiken.Handler) hibiken.Handler {
		return hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			d.add("middleware of %s", task.Type())
			return next.ProcessTask(ctx, task)
		})
	})
	b.mux.HandleFunc("report:", func(ctx context.Context, task *hibiken.Task) error {
		retried, most := counts(ctx)
		deadline, _ := ctx.Deadline()
		d.add("run %d of %d with %s for %s", retried, most, task.Payload(), time.Until(deadline).Round(time.Minute))
		var err error
		defer func() { d.add("run %d of %d ended: %v", retried, most, err) }()
		err = handle(ctx, retried)
		return err
	})
}
