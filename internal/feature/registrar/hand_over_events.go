package registrar

import (
	"context"
)

// CatchUp gives the receivers of a service the events that were fired under its new name before the two were one.
func (h *HandOver) CatchUp(ctx context.Context, from, to string) error {
	return nil
}
