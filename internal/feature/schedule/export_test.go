package schedule

import (
	"context"
	"log/slog"

	"github.com/waybill-go/waybill/store"
)

// Follow returns what a running process calls when it wakes for the first schedule of its registry.
func Follow(st store.Store, log *slog.Logger) func(context.Context) error {
	e := newEntry(st, log, st.Info().Registry.Schedules()[0])
	return func(ctx context.Context) error {
		_, err := e.fire(ctx)
		return err
	}
}
