package asynq_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestOnRunsAHandlerForAnEvent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		asynq.On(reg, "order.placed", "email:receipt", func(_ context.Context, task *hibiken.Task) error {
			if task.Type() != "email:receipt" || task.Headers()["tenant"] != "acme" {
				t.Errorf("the task has type %s and headers %v", task.Type(), task.Headers())
			}
			switch string(task.Payload()) {
			case "1":
				return nil
			case "2":
				return fmt.Errorf("no address: %w", hibiken.SkipRetry)
			case "3":
				return fmt.Errorf("already sent: %w", hibiken.RevokeTask)
			}
			return errBusy
		}, waybill.Options{MaxAttempts: 2})
		st := waybilltest.SQLite(t, reg)
		for n := range 4 {
			event := waybill.Event{Name: "order.placed", Payload: fmt.Append(nil, n+1), Headers: map[string]string{"tenant": "acme"}}
			if _, err := st.FireNow(t.Context(), event); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := waybilltest.Deliver(t, st), (waybilltest.Delivered{Succeeded: 1, Failed: 1, Retried: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestOnRefusesASecondOptions(t *testing.T) {
	t.Parallel()
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, `"mail"`) || !strings.Contains(got, "pass at most one") {
			t.Errorf("On panicked with %s, want the receiver and the cause", got)
		}
	}()
	handler := func(context.Context, *hibiken.Task) error { return nil }
	asynq.On(waybill.NewRegistry("shop"), "order.placed", "mail", handler, waybill.Options{}, waybill.Options{})
}
