// Package record has the rules that workers and the RabbitMQ Outbox share: what a row records after an
// attempt (outcome.go), how a failure fires its event (event.go), and what happens if a take, an outcome or a
// release fails.
//
// A request is repeated while the database is down or its row is locked. A batch that fails while
// the database works is halved. A request that fails alone Tries times is refused, and a simpler
// one replaces it.
package record

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// Tries is how often a request may fail alone. One failure can be a broken connection.
const Tries = 5

var backoff = waybill.Backoff{Base: 50 * time.Millisecond, Max: 5 * time.Second}

// Repeat calls try with growing pauses, until it is done or ctx ends. It calls try at least once.
func Repeat(ctx context.Context, try func() (done bool)) {
	for n := 1; !try(); n++ {
		if !clock.Sleep(ctx, backoff.Step(n)) {
			return
		}
	}
}

// Works reports whether the database accepts outcomes. It sends one that matches no row. Such a
// write does not wait for a synchronous standby, so Works also asks for that.
func Works(ctx context.Context, st store.Store) bool {
	if _, err := st.Ack(ctx, []store.Ack{{Status: waybill.Succeeded}}); err != nil {
		return false
	}
	state, err := st.Database(ctx)
	return err != nil || state.MissingStandby == "" // a role that only delivers may lack the grants for Database
}

// Split sends a batch. If that fails while the database works, it sends the halves in order. It
// calls failed for each part that it does not split further.
func Split[T any](batch []T, works func() bool, send func([]T) error, failed func([]T, error)) {
	if len(batch) == 0 {
		return
	}
	switch err := send(batch); {
	case err == nil:
	case !errors.Is(err, store.ErrTooLarge) && !works():
		failed(batch, err)
	case len(batch) > 1:
		Split(batch[:len(batch)/2], works, send, failed)
		Split(batch[len(batch)/2:], works, send, failed)
	case sqldb.KindOf(err).OfServer():
		failed(batch, err)
	default:
		failed(batch, aloneError{err})
	}
}

type aloneError struct{ error }

func (e aloneError) Unwrap() error { return e.error }

// FailedAlone reports whether Split has traced an error to one request.
func FailedAlone(err error) bool {
	_, alone := errors.AsType[aloneError](err)
	return alone
}
