package system

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Each lane has a kind of event of its own, so that an order is still one job.
type (
	mailOrder   Order
	searchOrder Order
)

// registry declares the events of the shop, and optionally a receiver for each.
func (e *Env) registry(receivers bool) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	declare[Order](e, reg, Order{}.Kind(), waybill.DefaultLane, receivers)
	if e.Lanes {
		declare[mailOrder](e, reg, "order.mail", "mail", receivers)
		declare[searchOrder](e, reg, "order.search", "search", receivers)
	}
	return reg
}

func declare[T Order | mailOrder | searchOrder](e *Env, reg *waybill.Registry, event, lane string, receiver bool) {
	waybill.Declare[T](reg, event)
	if !receiver {
		return
	}
	options := waybill.Options{Lane: lane}
	if e.Keys > 0 {
		options.Flow = &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(o T) string { return fmt.Sprint(Order(o).ID % e.Keys) })}
	}
	waybill.On(reg, event+".job", func(_ context.Context, o T) error { e.handleOrder(Order(o)); return nil }, options)
}

// event sends the orders to the lanes in turn.
func (e *Env) event(o Order) any {
	if e.Lanes {
		return []any{o, mailOrder(o), searchOrder(o)}[o.ID%3]
	}
	return o
}

// firing returns an Instance that fires its jobs on st.
func (e *Env) firing(st store.Store, serve func(context.Context) error) Instance {
	return Instance{
		Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
			_, err := st.Fire(ctx, tx, e.event(o))
			return err
		},
		AddSQL: func(ctx context.Context, tx *sql.Tx, o Order) error {
			_, err := st.Fire(ctx, waybill.FromSQL(tx), e.event(o))
			return err
		},
		Serve: serve,
	}
}
