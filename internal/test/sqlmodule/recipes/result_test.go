//go:build system || soak

package recipes_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func result(ctx context.Context, st store.Store, event int64) (string, error) {
	filter := store.Filter{Events: []int64{event}, Receiver: "export.run", Status: waybill.Succeeded}
	done, err := st.Deliveries(ctx, filter)
	if len(done) == 0 {
		return "", err
	}
	return done[0].Answer, err
}

func TestResultIsTheAnswerOfTheSuccess(t *testing.T) {
	t.Parallel()
	type requested struct {
		Answer string
		Fails  bool
	}
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		var runs atomic.Int64
		reg := waybill.NewRegistry()
		waybill.Declare[requested](reg, "export.requested")
		waybill.On(reg, "export.run", func(ctx context.Context, e requested) error {
			runs.Add(1)
			waybill.DeliveryFrom(ctx).Answer = e.Answer
			if e.Fails {
				return waybill.Permanent(errors.New("the disk is full"))
			}
			return nil
		})
		b := setup(t, db, reg)
		longest := strings.Repeat("x", 300)
		ids := must(b.store.FireAll(t.Context(), requested{Answer: "exports/7.csv"}, requested{Answer: longest},
			requested{Answer: "half.csv", Fails: true}, requested{}, requested{Answer: longest + "y"}))
		b.await()
		for i, want := range []string{"exports/7.csv", longest, "", ""} {
			if got := must(result(t.Context(), b.store, ids[i])); got != want {
				t.Errorf("result %d is %q, want %q", i, got, want)
			}
		}
		if got := must(result(t.Context(), b.store, ids[4])); len(got) > 300 || !strings.HasPrefix(got, longest[:290]) {
			t.Errorf("got %d bytes, %q, want the answer cut to 300", len(got), got)
		}
		if got := runs.Load(); got != int64(len(ids)) {
			t.Errorf("%d runs, want %d", got, len(ids))
		}
	}, shared)
}
