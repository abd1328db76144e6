package sqlite

import (
	"context"

	"github.com/waybill-go/waybill/internal/port"
)

func (d *database) IncomingState(context.Context) (port.IncomingState, error) {
	return port.IncomingState{}, nil
}

func (d *database) IncomingRows(context.Context, port.IncomingFilter) ([]port.IncomingRow, error) {
	return nil, nil
}

func (d *database) RetryIncoming(context.Context, port.IncomingFilter) (int, error) { return 0, nil }

func (d *database) DeleteIncoming(context.Context, port.IncomingFilter) (int, error) { return 0, nil }
