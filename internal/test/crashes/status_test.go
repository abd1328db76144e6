package crashes

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// problem returns the text and the command of a problem, or "".
func (b *testBundle) problem(kind string) string {
	b.Helper()
	report, err := ops.Status(b.ctx, b.store, nil)
	if err != nil {
		b.Fatal(err)
	}
	for _, p := range report.Problems {
		if p.Kind == kind {
			return advice.Plain(p.Text + "\n" + p.Fix)
		}
	}
	return ""
}

func (b *testBundle) wantProblem(kind string, parts ...string) {
	b.Helper()
	text := b.problem(kind)
	b.Log(text)
	for _, part := range parts {
		if !strings.Contains(text, part) {
			b.Errorf("the problem %s lacks %q", kind, part)
		}
	}
}

func (b *testBundle) wantNoProblem(kind string) {
	b.Helper()
	if text := b.problem(kind); text != "" {
		b.Errorf("the status still says: %s", text)
	}
}

func TestStatusLeadsToTheRepair(t *testing.T) {
	t.Parallel()
	scenario(t, "a crashing receiver", options{sqlite: true, kubernetes: true}, func(b *testBundle) {
		b.loop(3 * time.Minute)
		b.wantEverHeld("")
		b.wantProblem("crashing", "They were running thumb (", "If you suspect thumb", "bridge --namespace waybill pause --reason crashes --receiver thumb")
		_, err := ops.Pause(b.ctx, b.store, store.PauseRequest{Receiver: "thumb", Reason: "crashes"})
		b.check(err)
		b.wantNoProblem("crashing")

		_, err = ops.Resume(b.ctx, b.store, "", "thumb", ops.Action{})
		b.check(err)
		b.wantNoProblem("crashing")
		b.pass(4 * time.Minute) // nothing was repaired
		b.wantProblem("crashing", "thumb (")
	})
	scenario(t, "a tie", options{sqlite: true}, func(b *testBundle) {
		b.fire(1, thumb)
		b.fire(1, video(time.Minute))
		b.start(1)
		b.pass(time.Minute)
		b.wantProblem("crashing", "thumb (3 lost, 0 finished)", "video (3 lost, 0 finished)", "pause the suspects in turn")
	})
	scenario(t, "a rollback", options{sqlite: true, kubernetes: true}, func(b *testBundle) {
		b.loop(2 * time.Minute)
		b.wantProblem("crashing", "rollback")
		b.rollBack()
		b.pass(45 * time.Second)
		b.wantNoProblem("crashing")
	})
	scenario(t, "a poison row", options{sqlite: true}, func(b *testBundle) {
		b.fire(1, poison)
		b.fire(3, video(0))
		b.start(1)
		b.pass(time.Minute)
		b.wantProblem("crashing", "video (3 lost, 3 finished)", "than delivery 1.")
		_, _, err := ops.Cancel(b.ctx, b.store, store.Filter{IDs: []int64{1}}, ops.Action{Running: true})
		b.check(err)
		b.wantNoProblem("crashing")
	})
	scenario(t, "three kills", options{sqlite: true}, func(b *testBundle) {
		b.fire(6, video(time.Minute))
		b.start(1)
		b.killRepeatedly(3, 10*time.Second)
		b.pass(40 * time.Second)
		_, _, err := ops.Retry(b.ctx, b.store, store.Filter{}, ops.Action{Lost: true})
		b.check(err)
		b.pass(20 * time.Second)
		b.wantProblem("isolated", "video has 5 deliveries", "bridge --namespace waybill retry --now --status pending --receiver video")
		_, _, err = ops.Retry(b.ctx, b.store, store.Filter{Receiver: "video"}, ops.Action{Waiting: true})
		b.check(err)
		b.wantNoProblem("isolated")
		b.wantVideosWithin(70 * time.Second)
	})
}

// A cron job or a service that scales to zero may exit without stopping its worker.
func TestSlowSeriesOfExitsNeedsLostRuns(t *testing.T) {
	t.Parallel()
	exitThreeTimes := func(b *testBundle) {
		for _, gap := range []time.Duration{3 * time.Minute, 3 * time.Minute, time.Minute} {
			b.running.Go(func() { b.live(&process{relays: true, works: true}) })
			b.pass(11 * time.Second) // between two mails
			b.killWorkers(1)
			b.pass(gap + time.Second)
		}
	}
	scenario(t, "idle", options{sqlite: true, joined: true}, func(b *testBundle) {
		exitThreeTimes(b)
		b.wantNoProblem("crashing")
	})
	scenario(t, "busy", options{sqlite: true, joined: true}, func(b *testBundle) {
		b.fire(1, video(time.Minute))
		exitThreeTimes(b)
		b.wantProblem("crashing", "video (")
	})
}
