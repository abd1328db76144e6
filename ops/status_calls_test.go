package ops_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

type pageView struct{}

func TestABacklogThatTheNextCallClearsIsNoProblem(t *testing.T) {
	t.Parallel()
	rare := waybill.Limit{Rate: 1, Per: 10 * time.Minute}
	oneKey := waybill.KeyOf(func(pageView) string { return "ann" })
	for _, c := range []struct {
		flow      waybill.Flow
		maxEvents int
		want      string
	}{
		{waybill.Flow{Limit: rare}, 100, ""},
		{waybill.Flow{Key: oneKey, PerKey: rare}, 100, ""},
		{waybill.Flow{Limit: rare}, 5, "limited"},
	} {
		bubble.Run(t, fmt.Sprintf("%d events, keyed %t", c.maxEvents, c.flow.Key != nil), func(t *testing.T) {
			bubble.Slow(t)
			reg := waybill.NewRegistry("shop")
			waybill.Declare[pageView](reg, "page.viewed")
			waybill.OnMany(reg, "crm", func(context.Context, []pageView) error { return nil },
				waybill.Options{Flow: &c.flow, MaxEvents: c.maxEvents})
			b := &testBundle{T: t, Store: sqlitetest.Memory(t, reg)}
			b.serve(2)
			for range 17 {
				if _, err := b.FireAll(t.Context(), pageView{}, pageView{}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(20 * time.Second)
			}
			if c.want == "" {
				equal(b, "problems and state", b.problems()+b.crm().State, "")
			}
			contains(t, b.problems(), c.want)
		})
	}
}
