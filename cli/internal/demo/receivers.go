package demo

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
)

func exampleEvents() []any {
	names := []string{"order.placed", "order.placed", "order.paid", "order.shipped"}
	events := make([]any, 100)
	for i := range events {
		payload := fmt.Sprintf(`{"order": %d, "amount_cents": %d}`, 1000+i, 100*(i%50+1))
		events[i] = waybill.Event{Name: names[i%len(names)], Payload: json.RawMessage(payload)}
	}
	return events
}

// everyNth selects every nth event.
func everyNth(n int64) func(context.Context, *waybill.Event) ([]waybill.Target, error) {
	var events atomic.Int64
	return func(context.Context, *waybill.Event) ([]waybill.Target, error) {
		if events.Add(1)%n != 0 {
			return nil, nil
		}
		return []waybill.Target{{Name: "demo"}}, nil
	}
}

// Receivers that the summary counts separately.
const (
	transactional = "stock.reserve"
	alwaysFails   = "legacy.sync"
)

// registry declares four receivers for all events.
func (d *demo) registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	add := func(receiver waybill.Receiver, run func(d *waybill.Delivery) error) {
		receiver.Event = "*"
		receiver.Lease = lease
		receiver.Backoff = waybill.Backoff{Base: 100 * time.Millisecond, Max: 200 * time.Millisecond}
		if receiver.RunTx == nil {
			receiver.Run = func(ctx context.Context, delivery *waybill.Delivery) error {
				defer d.enter(ctx, delivery)()
				time.Sleep(runTime)
				return run(delivery)
			}
		}
		reg.Add(receiver)
	}

	// The row and the outcome are committed together, so each delivery writes exactly one row.
	insert := func(ctx context.Context, tx any, delivery *waybill.Delivery) error {
		defer d.enter(ctx, delivery)()
		_, err := tx.(*sql.Tx).ExecContext(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%d)", d.table, delivery.ID))
		return err
	}
	add(waybill.Receiver{Key: transactional, TxType: "*sql.Tx", RunTx: insert}, nil)

	warehouses := func(context.Context, *waybill.Event) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "north"}, {Name: "south"}}, nil
	}
	add(waybill.Receiver{Key: "warehouse.notify", Targets: warehouses}, func(*waybill.Delivery) error { return nil })

	add(waybill.Receiver{Key: "mail.receipt", Targets: everyNth(4)}, func(delivery *waybill.Delivery) error {
		if delivery.Attempt <= 2 {
			return errors.New("the mail provider is busy")
		}
		return nil
	})

	failing := waybill.Receiver{Key: alwaysFails, Targets: everyNth(12), Options: waybill.Options{MaxAttempts: 3}}
	add(failing, func(*waybill.Delivery) error {
		return errors.New("the legacy system does not answer")
	})

	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: queueLease})
	return reg
}
