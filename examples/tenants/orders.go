package tenants

import (
	"context"
	"fmt"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
)

type OrderPlaced struct{ Email string }

func (all *Tenants) PlaceOrder(ctx context.Context, tenant, email string) error {
	t := all.Get(tenant)
	if t == nil {
		return fmt.Errorf("tenant %s isn't available", tenant)
	}
	return pgx.BeginFunc(ctx, t.Pool, func(tx pgx.Tx) error {
		// Save the order here.
		if _, err := t.Store.Fire(ctx, tx, OrderPlaced{Email: email}); err != nil {
			return err
		}
		_, err := t.Outbox.Enqueue(ctx, tx, asynq.NewTask("email:receipt", []byte(email)), asynq.Queue(t.Queue))
		return err
	})
}
