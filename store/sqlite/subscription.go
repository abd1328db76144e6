package sqlite

import (
	"context"

	"github.com/waybill-go/waybill/internal/port"
)

func (d *database) Subscriptions(context.Context) ([]port.Subscription, error) { return nil, nil }

func (d *database) EndSubscription(context.Context, string) (bool, int64, error) {
	return false, 0, nil
}
