package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/port"
)

func (o *operations) Subscriptions(context.Context) ([]port.Subscription, error) { return nil, nil }

func (o *operations) EndSubscription(context.Context, string) (bool, int64, error) {
	return false, 0, nil
}
