package tenants

import (
	"context"
	"fmt"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
)

type OrderPlaced struct{ Email string }

func (all *Tenants) PlaceOrder(ctx context.Context, tenant, email string) error {
	t := all.Get(tenant)
	if t == nil {
		return fmt.Errorf("tenant %s isn't available", tenant)
	}
	return t.DB.InTx(ctx, func(ctx context.Context) error {
		// Save the order here, through t.DB.
		if _, err := t.Store.Fire(ctx, waybill.TxFrom(ctx), OrderPlaced{Email: email}); err != nil {
			return err
		}
		_, err := t.Outbox.EnqueueContext(ctx, asynq.NewTask("email:receipt", []byte(email)), asynq.Queue(t.Queue))
		return err
	})
}
