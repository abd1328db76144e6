package asynq_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestFailedTaskReachesAnAsynqHandler(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setupWithoutStore(t, services.Redis(t))
		quiet := slog.New(slog.DiscardHandler)
		var refunds diary
		reg := waybill.NewRegistry("shop")
		asynq.On(reg, "task.failed", "task:refund", func(_ context.Context, task *hibiken.Task) error {
			var failure waybill.Failure
			b.must(json.Unmarshal(task.Payload(), &failure))
			failed, err := asynq.FailedTask(failure)
			if err == nil && failed.Queue == b.queue {
				refunds.add("%s %s %q %d", failed.ID, failed.Type, failed.Payload, failed.Retried)
			}
			return err
		})
		st := db.Open(reg)
		var err error
		b.outbox, err = asynq.NewOutbox(st, connection{b.redis}, b.config, asynq.OutboxOptions{Logger: quiet, OnFailure: "task.failed"})
		b.must(err)
		b.outbox.AwaitRedis()
		b.handler = hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			switch task.Type() {
			case "skips":
				return hibiken.SkipRetry
			case "revokes":
				return hibiken.RevokeTask
			case "hangs":
				<-ctx.Done()
			case "panics":
				panic("no label")
			}
			return errors.New("broken")
		})
		b.start()
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = bridge.Run(ctx, st, local.New(), bridge.Options{Logger: quiet}) })

		b.enqueue(hibiken.NewTask("fails", []byte(`{"to": "<a>"}`)), hibiken.TaskID("1"), hibiken.MaxRetry(1))
		b.enqueue(hibiken.NewTask("skips", []byte("\x00\xff")), hibiken.TaskID("2"))
		b.enqueue(hibiken.NewTask("hangs", nil), hibiken.TaskID("3"), hibiken.MaxRetry(0), hibiken.Timeout(time.Second))
		b.enqueue(hibiken.NewTask("panics", []byte("text")), hibiken.TaskID("4"), hibiken.MaxRetry(0))
		b.enqueue(hibiken.NewTask("revokes", nil))
		b.enqueue(hibiken.NewTask("archived", nil), hibiken.TaskID("5"), hibiken.ProcessIn(time.Hour))
		inspector, err := asynq.NewInspector(st, connection{connect(t, b.redisURL)})
		b.must(err)
		defer inspector.Close()
		b.must(inspector.ArchiveTask(b.queue, "5"))
		time.Sleep(5 * time.Second)
		want := []string{`1 fails "{\"to\": \"<a>\"}" 1`, `2 skips "\x00\xff" 0`, `3 hangs "" 0`, `4 panics "text" 0`}
		if got := slices.Sorted(slices.Values(refunds.read())); !slices.Equal(got, want) {
			t.Errorf("got the failed tasks %q, want %q", got, want)
		}
	}, shared)
}

func TestOutboxRefusesWrongFailureEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		for _, c := range []struct{ event, want string }{
			{"waybill.asynq." + b.queue, "reserved for Waybill"},
			{"task.failed", "<nil>"},
			{"", "<nil>"},
			{"job.failed", "give both the same"},
		} {
			outbox, err := asynq.NewOutbox(b.store, connection{connect(t, b.redisURL)}, b.config, asynq.OutboxOptions{OnFailure: c.event})
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%q: got the error %v, want %s", c.event, err, c.want)
			}
			if err == nil {
				b.must(outbox.Close())
			}
		}
		b.must(b.store.Info().Registry.Err())
		if _, err := asynq.FailedTask(waybill.Failure{Receiver: "parcel.ship"}); err == nil {
			t.Error("no error for the failure of an ordinary receiver")
		}
	})
}
