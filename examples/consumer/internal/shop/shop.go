// Package shop has what the shop's programs share: its events, its receivers, and Waybill's part of a consumer.
// docs/backends/consumer.md explains how to run them.
package shop

import (
	"context"

	"github.com/waybill-go/waybill"
)

// OrderPlaced is the event that the shop fires for each order.
type OrderPlaced struct {
	ID    int64  `json:"id"`
	Email string `json:"email"`
}

// Lanes are the lanes of the receivers below. Each has its own relay and its own queue.
var Lanes = []string{"mail", "crm"}

// Registry declares the events and receivers. Each receiver has a concurrency below the consumer's 10 slots, so that
// other work continues if its destination hangs.
func Registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	limit := &waybill.Flow{Limit: waybill.Limit{Concurrency: 4}}
	waybill.On(reg, "mail.receipt", sendReceipt, waybill.Options{Lane: "mail", Flow: limit})
	waybill.On(reg, "crm.notify", notifyCRM, waybill.Options{Lane: "crm", Flow: limit})
	return reg
}

func sendReceipt(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("receipt sent", "order", order.ID, "to", order.Email)
	return nil
}

func notifyCRM(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("CRM notified", "order", order.ID)
	return nil
}
