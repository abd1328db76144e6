package postgres

import (
	"testing"

	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestMissTablesComeWithTheMigration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFormat2(t)
		s := newPlanStore(t, b.pool)
		if tables := must(missed.TableOf(t.Context(), s))(t); tables != nil {
			t.Error("old tables have the tables of missed events")
		}
		if err := missed.CheckBeforePrune(t.Context(), s.operations, []int64{1}); err != nil {
			t.Errorf("a prune of old tables fails: %v", err)
		}
		migrate(t, b.pool)
		must(must(missed.TableOf(t.Context(), s))(t).Watches(t.Context()))(t)
	})
}
