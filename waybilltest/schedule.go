package waybilltest

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/store"
)

// fireSchedules fires what is due. Only Advance moves the time of schedules, so a slow test fires no more.
func (c *clock) fireSchedules(t testing.TB, st store.Store) {
	t.Helper()
	if err := schedule.FireAt(t.Context(), st, newLogger(t), c.began.Add(time.Duration(c.ahead.Load()))); err != nil {
		t.Fatalf("advance: %v", err)
	}
}
