package ops_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
)

// A quiet receiver's average says nothing about how fast it can work, but the rate that holds it back does.
func TestForecastOfABurstUnderARate(t *testing.T) {
	t.Parallel()
	for _, quiet := range []time.Duration{122 * time.Second, 170 * time.Second} {
		bubble.Run(t, fmt.Sprint(quiet), func(t *testing.T) {
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{
				Key: "crm", Event: "order", Run: func(context.Context, *waybill.Delivery) error { return nil },
				Options: waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Rate: 2}}},
			})
			st := sqlitetest.Memory(t, reg)
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan error)
			go func() {
				done <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler), Poll: 5 * time.Second})
			}()
			defer func() { stop(); <-done }()
			fire := func(n int) {
				if _, err := st.FireAll(ctx, slices.Repeat([]any{waybill.Event{Name: "order", Payload: []byte(`{}`)}}, n)...); err != nil {
					t.Fatal(err)
				}
			}
			fire(1)
			time.Sleep(quiet)
			fire(60)
			for second := 3; second < 30; second += 3 {
				time.Sleep(3 * time.Second)
				bubble.Tick()
				report, err := ops.Status(ctx, st, nil)
				if err != nil {
					t.Fatal(err)
				}
				if r := report.Receivers[0]; r.State != "" || r.DoneIn > float64(2*(30-second)+5) {
					t.Errorf("%d s are left, but the forecast is %.0f s, and the state %q", 30-second, r.DoneIn, r.State)
				}
			}
		})
	}
}
