package asynq_test

import (
	"context"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
)

func TestThePlannerReplaysTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.mux.HandleFunc("report", func(context.Context, *hibiken.Task) error {
			time.Sleep(time.Second)
			return nil
		})
		b.start()
		for range 40 {
			b.enqueue(hibiken.NewTask("report", nil))
		}
		time.Sleep(12 * time.Second)
		lane := b.store.Info().Registry.Receiver(b.await(40)[0].Receiver).Lane
		measured, err := ops.Measure(t.Context(), b.store, nil, lane)
		b.must(err)
		source := planner.FromLane(t.Context(), b.store, lane, measured, time.Time{}, time.Time{})
		q := source.Question()
		q.Wait = 3500 * time.Millisecond
		report, err := planner.Answer(t.Context(), source, planner.Request{Question: q})
		b.must(err)
		if today := report.Replay.Today; report.Slots != 10 || today.Slots != 4 || today.Disagrees {
			t.Errorf("%d slots are needed, want 10; today: %+v", report.Slots, today)
		}
	})
}

func TestThePlannerNoticesPlainTasks(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		tasks int
		run   time.Duration
		want  string
	}{
		"none":             {},
		"a few short ones": {2, 100 * time.Millisecond, ""},
		"a slow one":       {1, 20 * time.Second, "about 1 plain Asynq task "},
		"most":             {60, time.Second, "about 60 plain Asynq tasks"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				b := setupOutbox(t)
				for kind, run := range map[string]time.Duration{"recorded": time.Second, "plain": test.run} {
					b.mux.HandleFunc(kind, func(context.Context, *hibiken.Task) error {
						time.Sleep(run)
						return nil
					})
				}
				b.start()
				for range test.tasks {
					b.enqueuePlain(hibiken.NewTask("plain", nil))
				}
				for range 30 {
					b.enqueue(hibiken.NewTask("recorded", nil))
				}
				time.Sleep(35 * time.Second)
				lane := b.store.Info().Registry.Receiver(b.await(30)[0].Receiver).Lane
				trace, err := replay.OfLane(t.Context(), b.store, lane, time.Time{}, time.Time{})
				b.must(err)
				if !strings.Contains(trace.Missing, test.want) || (test.want == "" && trace.Missing != "") {
					t.Errorf("got %q, want %q", trace.Missing, test.want)
				}
				_, err = replay.OfLane(t.Context(), b.store, waybill.DefaultLane, time.Time{}, time.Time{})
				if err == nil || !strings.Contains(err.Error(), "pass --lane with one of "+lane) {
					t.Errorf("for the default lane: %v", err)
				}
			})
		})
	}
}
