package port_test

import (
	"context"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/schedule"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type countsLanes struct {
	store.Store
	calls int
}

func (w *countsLanes) Lane(ctx context.Context, lane string) (store.Lane, error) {
	w.calls++
	return w.Store.Lane(ctx, lane)
}

func TestPollFindsWorkWithoutBypassingAWrapper(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) store.Store{
		"sqlite": func(t *testing.T) store.Store { return sqlitetest.Memory(t, waybill.NewRegistry()) },
		"postgres": func(t *testing.T) store.Store {
			st, err := postgres.Open(t.Context(), services.Pool(t, services.Migrated(t)), waybill.NewRegistry())
			if err != nil {
				t.Fatal(err)
			}
			return st
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			st := open(t)
			now, err := st.Now(t.Context())
			if err == nil {
				err = schedule.TableOf(st).WriteCommand(t.Context(), "tick", stored.ScheduleRun, schedule.Command{Since: now})
			}
			if err != nil {
				t.Fatal(err)
			}
			wrapper := &countsLanes{Store: st}
			for _, st := range []store.Store{st, wrapper} {
				lanes, work, err := port.Of(st).Poll(t.Context(), []string{waybill.DefaultLane})
				if err != nil || len(lanes) != 1 || !slices.Equal(work.ScheduleRuns, []string{"tick"}) || work.NextEvent != 1 {
					t.Errorf("%T: got %v, %+v, %v, want one lane, the schedule and the first id", st, lanes, work, err)
				}
			}
			if wrapper.calls != 1 {
				t.Errorf("the wrapper saw %d calls of Lane, want 1", wrapper.calls)
			}
		})
	}
}
