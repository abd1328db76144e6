package backend

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/engine/ability"
)

var _ ability.Pauser = (*failover)(nil)

// pauser returns the queue that messages go to, or nil if it can't be paused. A pause of the other one stops nothing.
func (f *failover) pauser() ability.Pauser {
	if f.reason() != nil {
		return ability.Find[ability.Pauser](f.second)
	}
	return ability.Find[ability.Pauser](f.first)
}

func (f *failover) PausedBy() string { return ability.PausedBy(f.pauser()) }

func (f *failover) PausedSince(ctx context.Context, queue string) (time.Time, error) {
	if pauser := f.pauser(); pauser != nil {
		return pauser.PausedSince(ctx, queue)
	}
	return time.Time{}, nil
}

func (f *failover) Unpause(ctx context.Context, queue string) error {
	if pauser := f.pauser(); pauser != nil {
		return pauser.Unpause(ctx, queue)
	}
	return nil
}
