package schedule

import (
	"context"
	"log/slog"

	"github.com/waybill-go/waybill/store"
)

// Follow lets a test decide when a process wakes up for the first schedule of its registry. Unlike [FireAt], the
// returned function remembers its earlier calls, as a running process does.
func Follow(st store.Store, log *slog.Logger) func(context.Context) error {
	e := newEntry(st, log, st.Info().Registry.Schedules()[0])
	return func(ctx context.Context) error {
		_, err := e.fire(ctx)
		return err
	}
}
