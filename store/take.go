package store

import (
	"context"
	"errors"
	"math"

	"github.com/waybill-go/waybill/internal/storage/port/hint"
)

// ErrTooLarge means that the payloads of a batch are too large for one answer. The same
// rows can be taken in smaller batches.
var ErrTooLarge = errors.New("too large for one batch: take fewer deliveries at once")

// AloneAfter is how many runs a row may lose until workers isolate it, because it may be what ends their process.
// Its next run is apart from other such rows, and the one after that is alone in its worker. If that run is lost as
// well, a relay fails the row.
const AloneAfter = 3

// Beside is plumbing for workers. It returns the context for the takes of a worker that runs several receivers at a
// time. These takes leave out rows that have to run apart or alone.
func Beside(ctx context.Context) context.Context {
	return hint.With(ctx, func(h *hint.Hints) { h.Beside = true })
}

// MaxLostRuns is plumbing for stores. It returns how many lost runs a row may have to be taken.
func MaxLostRuns(ctx context.Context) int {
	if hint.From(ctx).Beside {
		return AloneAfter - 1
	}
	return math.MaxInt32
}
