package port_test

import (
	"context"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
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
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(waybill.NewRegistry())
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
			if err != nil || len(lanes) != 1 || !slices.Equal(schedule.RequestedRuns(work), []string{"tick"}) || plug.Found[missed.Work](work).NextEvent != 1 {
				t.Errorf("%T: got %v, %+v, %v, want one lane, the schedule and the first id", st, lanes, work, err)
			}
		}
		if wrapper.calls != 1 {
			t.Errorf("the wrapper saw %d calls of Lane, want 1", wrapper.calls)
		}
	})
}
