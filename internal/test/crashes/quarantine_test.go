package crashes

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// loopLasts includes the end of the first hold.
var loopLasts = soak.Size(20*time.Minute, time.Hour)

// loop sends two workers a fatal thumbnail every 10 seconds.
func (b *testBundle) loop(length time.Duration) {
	b.feed(10*time.Second, thumb)
	b.start(2)
	b.pass(length)
}

func TestQuarantineHoldsTheCulprit(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	usual := options{quarantine: true, kubernetes: true}
	joined, proxy, types := usual, usual, usual
	joined.joined, proxy.proxy, types.sqlite, types.taskTypes = true, true, true, true
	for name, o := range map[string]options{"loop": usual, "relays die too": joined, "behind a proxy": proxy, "task types": types} {
		scenario(t, name, o, func(b *testBundle) {
			length := loopLasts
			if o.sqlite && !soak.Full { // it costs ten times as much
				length = 4 * time.Minute
			}
			b.loop(length)
			b.wantEverHeld("thumb")
			b.wantStarts("mail", 95, 30*time.Second)
			b.wantOnlyCulpritsFailed()
		})
	}
	scenario(t, "backlog", usual, func(b *testBundle) {
		for range 30 {
			b.fire(1, thumb)
			b.fire(2, mail)
		}
		b.loop(loopLasts)
		b.wantEverHeld("thumb")
		b.wantStarts("mail", 100, 10*time.Minute)
	})
	scenario(t, "beside long jobs", usual, func(b *testBundle) {
		b.fire(4, video(3*time.Minute))
		b.feed(time.Minute, video(3*time.Minute))
		b.loop(loopLasts + 10*time.Minute)
		b.wantEverHeld("thumb")
		b.wantStarts("video", 80, 15*time.Minute)
		b.wantOnlyCulpritsFailed()
	})
	scenario(t, "two culprits", usual, func(b *testBundle) {
		b.feed(10*time.Second, poison)
		b.loop(loopLasts)
		b.wantEverHeld("thumb video")
	})
}

func TestQuarantineSparesHealthyWork(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	for name, trouble := range map[string]func(*testBundle){
		"a lost node": func(b *testBundle) {
			b.feed(10*time.Second, video(3*time.Minute))
			b.start(4)
			b.pass(2 * time.Minute)
			b.killWorkers(3)
		},
		"three deploys with SIGKILL": func(b *testBundle) {
			b.fire(3, video(10*time.Minute))
			b.feed(2*time.Minute, video(10*time.Minute))
			b.start(1)
			b.killRepeatedly(3, 2*time.Minute)
		},
		"a poison row as the first work": func(b *testBundle) {
			b.fire(1, poison)
			b.feed(4*time.Minute, video(30*time.Second))
			b.start(1)
		},
		"five bad files": func(b *testBundle) {
			b.feed(10*time.Second, video(4*time.Second))
			b.start(1)
			b.pass(time.Minute)
			b.fire(5, poison)
		},
		"too little memory": func(b *testBundle) {
			b.fire(40, job{kind: "video", takes: 10 * time.Second, big: true})
			b.start(1)
		},
		"a bad canary": func(b *testBundle) {
			b.running.Go(func() { b.live(&process{works: true, good: true}) })
			b.loop(5 * time.Minute)
		},
	} {
		scenario(t, name, options{quarantine: true}, func(b *testBundle) {
			trouble(b)
			b.pass(soak.Size(7*time.Minute, 40*time.Minute))
			b.wantEverHeld("")
			b.wantStarts("mail", 90, 30*time.Second)
			b.wantOnlyCulpritsFailed()
		})
	}
}

func TestQuarantineEnds(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	for name, taskTypes := range map[string]bool{"receiver": false, "task type": true} {
		o := options{quarantine: true, kubernetes: true, sqlite: true, taskTypes: taskTypes}
		scenario(t, name, o, func(b *testBundle) {
			b.loop(3 * time.Minute)
			b.wantProblem("quarantined", "thumb", "bridge --namespace waybill resume")

			kills := b.killCount() + 1
			b.killWorkers(1)
			b.pass(90 * time.Second)
			if b.killCount() != kills || len(b.held()) != 1 {
				b.Fatal("a restart of the same build has ended the hold")
			}

			// The commit takes time. Otherwise the next trials would have the resume's time, and so wouldn't count as later.
			b.check(b.store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
				if taskTypes {
					_, err = ops.ResumeKey(ctx, in, tasks, "thumb", ops.Action{})
				} else {
					_, err = ops.Resume(ctx, in, "", "thumb", ops.Action{})
				}
				time.Sleep(time.Millisecond)
				return err
			}))
			b.pass(2 * time.Minute)
			if more := b.killCount() - kills; more < 1 || more > 2 || len(b.held()) != 1 {
				b.Fatalf("a resume led to %d kills and the holds %q, want at most one for each worker and a new hold", more, b.held())
			}

			b.rollBack()
			b.pass(45 * time.Second)
			if held := b.held(); len(held) > 0 {
				b.Errorf("%q is still held after a rollback", held)
			}
			if b.count(func(j *job) bool { return j.kills && !j.done.IsZero() }) < 30 {
				b.Error("the thumbnails don't run after a rollback")
			}
		})
	}
}

// A starting worker ends the holds of other builds, which are pauses too.
func TestQuarantineLeavesAnOperatorsPauseAlone(t *testing.T) {
	t.Parallel()
	for name, taskTypes := range map[string]bool{"receiver": false, "task type": true} {
		scenario(t, name, options{quarantine: true, sqlite: true, taskTypes: taskTypes}, func(b *testBundle) {
			var err error
			if taskTypes {
				_, err = ops.PauseKey(b.ctx, b.store, tasks, "video", 0, ops.Action{Reason: "maintenance"})
			} else {
				_, err = ops.Pause(b.ctx, b.store, store.PauseRequest{Receiver: "video", By: "ann", Reason: "maintenance"})
			}
			b.check(err)
			b.fire(1, video(time.Second))
			b.start(1)
			b.pass(30 * time.Second)
			b.wantStarts("mail", 100, 10*time.Second)
			if b.count(func(j *job) bool { return j.kind == "video" && !j.done.IsZero() }) > 0 {
				b.Error("the video has run, although an operator has paused it")
			}
		})
	}
}
