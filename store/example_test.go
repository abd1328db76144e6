package store_test

import (
	"context"
	"errors"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// A receiver can fire the next event without knowing which database it runs on.
func ExampleFrom() {
	type OrderPlaced struct{ ID int64 }
	type ReceiptSent struct{ Order int64 }
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.Declare[ReceiptSent](reg, "receipt.sent")

	waybill.On(reg, "mail.receipt", func(ctx context.Context, order OrderPlaced) error {
		// Send the receipt here. The dedupe key keeps a repeated run from firing a second event.
		next := waybill.Envelope{Event: ReceiptSent{order.ID}, DedupeKey: waybill.DeliveryFrom(ctx).IdempotencyKey()}
		_, err := store.From(ctx).FireAll(ctx, next)
		if errors.Is(err, waybill.ErrDuplicate) {
			return nil
		}
		return err
	})
}
