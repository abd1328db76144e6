package postgres

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestMissTablesComeWithTheMigration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFormat2(t)
		s := newPlanStore(t, b.pool)
		if tables := must(s.operations.MissTables(t.Context()))(t); tables != nil {
			t.Error("old tables have the tables of missed events")
		}
		if err := s.operations.checkBeforePrune(t.Context(), []int64{1}); err != nil {
			t.Errorf("a prune of old tables fails: %v", err)
		}
		migrate(t, b.pool)
		must(must(s.operations.MissTables(t.Context()))(t).Watches(t.Context()))(t)
	})
}
