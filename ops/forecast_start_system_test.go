//go:build system || soak

package ops_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
)

// Package read tests each second with a model of the figures. Here real relays and workers write them.
func TestForecastAfterAStartInAnySecond(t *testing.T) {
	t.Parallel()
	const slots, run, backlog = 10, 2 * time.Second, 1000
	const perSecond = float64(slots * time.Second / run)
	for _, kind := range []string{"start", "burst", "outage"} {
		for i := range soak.Size(1, 60) {
			second := (50 + 17*i) % 60
			bubble.Run(t, fmt.Sprint(kind, " in second ", second), func(t *testing.T) {
				reg := waybill.NewRegistry("shop")
				reg.Add(waybill.Receiver{Key: "a", Event: "e", Run: func(context.Context, *waybill.Delivery) error {
					time.Sleep(run)
					return nil
				}})
				st := sqlitetest.Memory(t, reg)
				start := func() (stop func()) {
					ctx, cancel := context.WithCancel(t.Context())
					var running sync.WaitGroup
					running.Go(func() {
						options := bridge.Options{Slots: slots, Logger: slog.New(slog.DiscardHandler)}
						if err := bridge.Run(ctx, slowClaims{st}, local.New(), options); err != nil {
							t.Error(err)
						}
					})
					t.Cleanup(running.Wait)
					return cancel
				}
				switch kind {
				case "start":
					fireSome(t, st, backlog)
				case "burst":
					start()
				case "outage":
					fireSome(t, st, backlog)
					time.AfterFunc(30*time.Second, start())
				}
				time.Sleep(time.Until(bubble.Start.Add(5*time.Minute + time.Duration(second)*time.Second)))
				if kind == "burst" {
					fireSome(t, st, backlog)
				} else {
					start()
				}

				for _, after := range []int{45, 65, 100} {
					time.Sleep(time.Until(bubble.Start.Add(5*time.Minute + time.Duration(second+after)*time.Second)))
					bubble.Tick() // after the heartbeat of this moment
					report, err := ops.Status(t.Context(), st, nil)
					lane, laneErr := ops.Measure(t.Context(), st, nil, waybill.DefaultLane)
					if err != nil || laneErr != nil {
						t.Fatal(err, laneErr)
					}
					r, live := report.Receivers[0], sizing.Observe(lane.Running)
					for what, pair := range map[string][2]float64{
						"done in":                  {r.DoneIn, float64(r.Owed) / perSecond},
						"done per minute":          {r.DonePerMinute, 60 * perSecond},
						"the drain of size --live": {live.Load.Drain, perSecond},
					} {
						if got, want := pair[0], pair[1]; math.Abs(got-want) > want/4 {
							t.Errorf("after %d s, %s is %.1f, want %.1f", after, what, got, want)
						}
					}
					if in := r.InPerMinute; live.Arrivals > 0 || (kind != "burst" && in != nil && *in > 0) {
						t.Errorf("after %d s, the status has %v arrivals, and size --live %v", after, *in, live.Arrivals)
					}
					if !report.OK {
						t.Errorf("after %d s: %+v", after, report.Problems)
					}
				}
			})
		}
	}
}
