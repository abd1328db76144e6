//go:build system || soak

package asynqtest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

var errFree = errors.New("this is no failure")

// serve adds a queue with a Flow. Its tasks return an error of first at their first run.
func (b *testBundle) serve(queue string, flow waybill.Flow, first map[string]error) (ran *[]string) {
	b.Helper()
	var err error
	b.outbox, err = waybillasynq.NewOutbox(b.store, asynqtest.Redis(b), asynq.Config{
		Queues:         map[string]int{queue: 1},
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Hour },
		IsFailure:      func(err error) bool { return !errors.Is(err, errFree) },
	}, waybillasynq.OutboxOptions{Flows: &waybillasynq.Flows{queue: flow}})
	if err != nil {
		b.Fatal(err)
	}
	ran = new([]string)
	asynqtest.Serve(b, b.outbox, asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		defer delete(first, task.Type())
		*ran = append(*ran, task.Type())
		return first[task.Type()]
	}))
	return ran
}

func TestOrderedTasks(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		ran := b.serve("users", waybill.Flow{Ordered: true}, map[string]error{"create": errors.New("busy")})
		for _, kind := range []string{"create", "update", "delete"} {
			b.enqueue(kind, asynq.Queue("users"), waybillasynq.Key("ada"))
		}
		b.deliverAfter(0, waybilltest.Delivered{Retried: 1})
		b.enqueue("other", asynq.Queue("users"), waybillasynq.Key("bob"))
		var tasks []string
		for _, task := range asynqtest.Tasks(b, b.store) {
			tasks = append(tasks, task.Type+" "+task.State.String())
		}
		b.equal([]string{"create retry", "update pending", "delete pending", "other pending"}, tasks)
		b.deliverAfter(0, waybilltest.Delivered{Succeeded: 1})
		b.deliverAfter(time.Hour, waybilltest.Delivered{Succeeded: 3})
		b.equal([]string{"create", "other", "create", "update", "delete"}, *ran)
	})
}

func TestRatePerTypeOfTask(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		b.serve("calls", waybill.Flow{PerKey: waybill.Limit{Rate: 1, Per: time.Hour}}, nil)
		for _, kind := range []string{"sms", "sms", "mail"} {
			b.enqueue(kind, asynq.Queue("calls"))
		}
		b.deliverAfter(0, waybilltest.Delivered{Succeeded: 2})
		b.deliverAfter(time.Hour, waybilltest.Delivered{Succeeded: 1})
	})
}

// A retry that is no failure concerns one task, unlike waybill.Defer.
func TestFreeRetryPostponesNoKey(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		b.serve("calls", waybill.Flow{PerKey: waybill.Limit{Concurrency: 1}}, map[string]error{"first": errFree})
		b.enqueue("first", asynq.Queue("calls"), waybillasynq.Key("ada"))
		b.enqueue("second", asynq.Queue("calls"), waybillasynq.Key("ada"))
		b.deliverAfter(0, waybilltest.Delivered{Retried: 1, Succeeded: 1})
	})
}
