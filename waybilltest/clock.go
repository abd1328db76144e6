package waybilltest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/internal/feature"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/store"
)

// Advance moves the store's clock forward, so that the next [Deliver] runs retries and delayed deliveries. If a
// schedule becomes due several times within d, it only fires for the last of those times.
//
// The clock also follows real time between calls, but that never makes a retry due. If a receiver has a Flow, the clock
// only follows as far as a delivery that has become due.
func Advance(t testing.TB, st store.Store, d time.Duration) {
	t.Helper()
	if d < 0 {
		t.Fatalf("advance by %s: the clock only moves forward", d)
	}
	c := clockOf(t, st)
	fireSchedules(t, st) // starts the new ones
	if err := c.move(t.Context(), st, d); err != nil {
		t.Fatal(err)
	}
	fireSchedules(t, st)
}

// clocks has the *clock of each store.
var clocks sync.Map

// clock is the stopped clock of a store.
type clock struct {
	set   func(time.Time)
	now   time.Time
	ahead *atomic.Int64 // of the machine's clock
}

func addClock(t testing.TB, st store.Store, set func(time.Time)) {
	state, remove := testhook.Add(st, newLogger(t))
	t.Cleanup(remove)
	c := &clock{set: set, now: time.Now(), ahead: &state.Ahead}
	state.Began = c.now
	set(c.now)
	clocks.Store(st, c)
	t.Cleanup(func() { clocks.Delete(st) })
}

func clockOf(t testing.TB, st store.Store) *clock {
	t.Helper()
	c, ok := clocks.Load(st)
	if !ok {
		t.Fatalf("the %T is not from waybilltest.SQLite or waybilltest.Postgres, nor prepared with Use or UseMySQL", st)
	}
	return c.(*clock)
}

// move moves the clock forward by d, and by the time that has passed on the machine. The
// passed time stops before the next retry and the end of a pause. So the result of a test
// does not depend on the speed of the machine.
func (c *clock) move(ctx context.Context, st store.Store, d time.Duration) error {
	c.now = c.now.Add(d)
	now := time.Now().Add(time.Duration(c.ahead.Add(int64(d))))
	stopBefore := func(end time.Time) {
		if end.After(c.now) && !end.After(now) {
			now = end.Add(-time.Microsecond)
		}
	}
	pending, err := st.Deliveries(ctx, store.Filter{Status: waybill.Pending, Limit: -1})
	if err != nil {
		return err
	}
	needed := c.now
	for _, delivery := range pending {
		if at := delivery.AvailableAt; delivery.LastError != "" { // it waits for another attempt
			stopBefore(at)
		} else if at.After(needed) && !at.After(now) {
			needed = at
		}
	}
	if hasFlow(st) && needed.Before(now) { // any passed time refills a rate
		now = needed
	}
	pauses, err := st.Pauses(ctx)
	if err != nil {
		return err
	}
	for _, pause := range pauses {
		stopBefore(pause.Until)
	}
	if now.After(c.now) {
		c.now = now
	}
	c.set(c.now)
	return nil
}

func hasFlow(st store.Store) bool {
	return slices.ContainsFunc(st.Info().Registry.Receivers(""), func(r *waybill.Receiver) bool { return r.Flow != nil })
}

// fireSchedules fires what is due. Only Advance moves the time of schedules, so a slow test fires no more.
func fireSchedules(t testing.TB, st store.Store) {
	t.Helper()
	services := feature.NewServices(plug.Relay{Store: st, Log: newLogger(t)})
	if err := services.Advance(t.Context(), testhook.Of(st).ScheduleTime()); err != nil {
		t.Fatalf("advance: %v", err)
	}
}
