package river_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	riverqueue "github.com/riverqueue/river"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestJobCancelCancelsADelivery(t *testing.T) {
	t.Parallel()
	cancel := riverqueue.JobCancel(errors.New("not needed"))
	for name, err := range map[string]error{
		"plain": cancel, "wrapped": fmt.Errorf("sync: %w", cancel), "joined": errors.Join(errors.New("other"), cancel),
	} {
		bubble.Run(t, name, func(t *testing.T) {
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{Key: "sync", Event: "placed", Run: func(context.Context, *waybill.Delivery) error { return err }})
			st := waybilltest.SQLite(t, reg)
			if _, err := st.FireNow(t.Context(), waybill.Event{Name: "placed", Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
			waybilltest.Deliver(t, st)
			if rows, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Cancelled}); len(rows) != 1 {
				t.Errorf("%d deliveries are cancelled: %v", len(rows), err)
			}
		})
	}
}

func TestJobSnoozeSnoozesADelivery(t *testing.T) {
	t.Parallel()
	snooze := riverqueue.JobSnooze(time.Hour)
	for name, err := range map[string]error{"plain": snooze, "wrapped": fmt.Errorf("sync: %w", snooze)} {
		bubble.Run(t, name, func(t *testing.T) {
			reg, results := waybill.NewRegistry("shop"), []error{err, nil, nil}
			run := func(context.Context, *waybill.Delivery) (err error) {
				err, results = results[0], results[1:]
				return err
			}
			reg.Add(waybill.Receiver{Key: "sync", Event: "placed", Run: run, Options: waybill.Options{MaxAttempts: 1}})
			st := waybilltest.SQLite(t, reg)
			for range 2 { // the second one doesn't wait
				if _, err := st.FireNow(t.Context(), waybill.Event{Name: "placed", Payload: []byte("{}")}); err != nil {
					t.Fatal(err)
				}
			}
			for i, want := range []waybilltest.Delivered{{Succeeded: 1, Retried: 1}, {}, {Succeeded: 1}} {
				if got := waybilltest.Deliver(t, st); got != want {
					t.Errorf("after %d minutes: %+v, want %+v", 31*i, got, want)
				}
				waybilltest.Advance(t, st, 31*time.Minute)
			}
		})
	}
}
