package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/port"
)

func (o *operations) IncomingState(context.Context) (port.IncomingState, error) {
	return port.IncomingState{}, nil
}

func (o *operations) IncomingRows(context.Context, port.IncomingFilter) ([]port.IncomingRow, error) {
	return nil, nil
}

func (o *operations) RetryIncoming(context.Context, port.IncomingFilter) (int, error) { return 0, nil }

func (o *operations) DeleteIncoming(context.Context, port.IncomingFilter) (int, error) { return 0, nil }
