package ops_test

import (
	"context"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// burst is a backlog of the receivers a and b, which share 20 slots.
type burst struct {
	events int
	runs   [2]time.Duration // on average
	lanes  [2]string
	every  time.Duration // between the events before and after the burst; 0 is none
}

// check compares the forecasts of real relays and workers with the time that they then need. They are rough until
// relays have counted the backlog in two later minutes, and they ignore arrivals once it is shorter than a minute.
func (b burst) check(t *testing.T) {
	st := b.start(t)
	time.Sleep(67 * time.Second)
	began := time.Now()
	fireSome(t, st, b.events)
	var reports []*ops.Report
	var ends [2]time.Time
	for second := 1; ends[0].IsZero() || ends[1].IsZero(); second++ {
		time.Sleep(time.Second)
		counts, err := st.Counts(t.Context())
		if err != nil || second > 3600 {
			t.Fatalf("after %d s: %v, %v", second, counts, err)
		}
		for i, key := range []string{"a", "b"} {
			waits := slices.ContainsFunc(counts, func(c store.Count) bool { return c.Receiver == key && c.Status != waybill.Running })
			if !waits && ends[i].IsZero() {
				ends[i] = time.Now().Add(b.runs[i] / 2)
			}
		}
		if second%15 == 0 && time.Since(began) > 3*b.runs[1] {
			report, err := ops.Status(t.Context(), st, nil)
			if err != nil {
				t.Fatal(err)
			}
			reports = append(reports, report)
		}
	}
	compared, worst := 0, 0.0
	for _, report := range reports {
		for i, receiver := range report.Receivers {
			left := ends[i].Sub(report.At)
			if left < max(15*time.Second, 5*b.runs[1]) { // single runs decide the end
				continue
			}
			off, allowed := math.Abs(math.Log(receiver.DoneIn/left.Seconds())), math.Log(2.5)
			if report.At.Sub(began) >= 2*time.Minute && left > 90*time.Second {
				compared, worst, allowed = compared+1, max(worst, off), math.Log(1.25)
			}
			if off > allowed || !report.OK {
				t.Errorf("after %s, %s is done in %.0f s (state %q), want %s", report.At.Sub(began), receiver.Key, receiver.DoneIn, receiver.State, left)
			}
		}
	}
	t.Logf("%d forecasts, the worst is %.0f %% off", compared, 100*math.Expm1(worst))
	if compared < 4 {
		t.Errorf("only %d forecasts were compared", compared)
	}
}

func (b burst) start(t *testing.T) store.Store {
	registry := waybill.NewRegistry("shop")
	for i, key := range []string{"a", "b"} {
		run := func(_ context.Context, d *waybill.Delivery) error {
			factor := 0.8 + 0.4*rand.New(rand.NewPCG(uint64(d.Event.ID), uint64(i))).Float64()
			time.Sleep(time.Duration(factor * float64(b.runs[i])).Round(b.runs[0] / 5))
			return nil
		}
		registry.Add(waybill.Receiver{Key: key, Event: "e", Run: run, Options: waybill.Options{Lane: b.lanes[i]}})
	}
	st := sqlitetest.Memory(t, registry)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		options := bridge.Options{Slots: 20, Logger: slog.New(slog.DiscardHandler)}
		if err := bridge.Run(t.Context(), slowClaims{st}, local.New(), options); err != nil {
			t.Error(err)
		}
	})
	running.Go(func() {
		for b.every > 0 && t.Context().Err() == nil {
			fireSome(t, st, 1)
			time.Sleep(b.every)
		}
	})
	return st
}

// slowClaims lets each claim take time, so that a simulated minute has few of them.
type slowClaims struct{ store.Store }

func (s slowClaims) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	time.Sleep(250 * time.Millisecond)
	return s.Store.Claim(ctx, request)
}

func fireSome(t *testing.T, st store.Store, n int) {
	events := slices.Repeat([]any{waybill.Event{Name: "e", Payload: []byte("1")}}, n)
	if _, err := st.FireAll(context.WithoutCancel(t.Context()), events...); err != nil {
		t.Error(err)
	}
}
