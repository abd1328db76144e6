package schedule_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
)

func TestAPauseSkipsTheTimesOfAllKeys(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.set(atSix, "acme")
		b.set(atNine, "nine")
		b.set("0 12 * * *", "noon")
		stop := b.start()
		_, err := ops.PauseSchedule(b.Context(), b.app, "report", 0, byAnn)
		b.must(err)
		b.after(15 * time.Second)
		b.contains(b.get("acme"), "Next:2060-01-02", "Last:0001")
		b.contains(b.shown(), "State:paused")

		stop() // no relay skips 09:00 during the pause
		b.at("01-01 10:00:00")
		b.wantHealthy()
		_, err = ops.ResumeSchedule(b.Context(), b.app, "report", byAnn)
		b.must(err)
		b.at("01-01 12:00:00")
		b.start()
		b.after(3*time.Second, "noon 01T12:00")
	})
}

func TestKeysThatNoRelayDeclares(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ctx, tool := b.Context(), b.db.Open(waybill.NewRegistry("shop"))
		b.set(atSix, numbered(3)...)
		stop := b.start()
		time.Sleep(time.Second)
		b.contains(b.shown(), "State:active", "Relays:1", "Next:2060-01-01 06:00:00")
		_, err := ops.RemoveSchedule(ctx, tool, "report", byAnn)
		b.contains(err, "1 running relay declares it")
		_, err = ops.RunSchedule(ctx, tool, "report", byAnn)
		b.contains(err, "each of its keys has its own times")

		stop()
		b.contains(b.shown(), "State:undeclared")
		b.at("01-01 06:02:00")
		b.contains(b.shown(), "State:failing", "Overdue:120")
		b.contains(*b.shown().Keys, "Count:3 Overdue:3 Failing:0")
		b.contains(b.problems(), "no running relay declares it", "deletes the times of all its keys")
		found, err := ops.FindScheduleKey(ctx, tool, "c0001")
		b.must(err)
		b.contains(found, "Schedule:report Key:c0001 Spec:0 6 * * *", "Overdue:120")

		_, err = ops.RemoveSchedule(ctx, tool, "report", ops.Action{By: "ann", DryRun: true})
		if b.must(err); b.db.Count("schedule_key") != 3 {
			b.Fatal("a dry run has deleted keys")
		}
		effect, err := ops.RemoveSchedule(ctx, tool, "report", byAnn)
		b.must(err)
		if b.contains(effect.Text, "with the times of 3 keys"); b.db.Count("schedule_key") != 0 {
			b.Error("keys are left")
		}
		b.wantHealthy()
	})
}

func TestAKeyThatAnOpenEditLocksIsReported(t *testing.T) {
	onEachServer(t, func(b *testBundle) {
		b.set(atSix, "acme", "other")
		b.must(b.setIn(b.begin(), "acme", atNine))
		b.at("01-01 06:02:00")
		b.start()
		b.after(2*time.Second, "other 01T06:00")
		b.contains(b.problems(), "hasn't fired for 1 key", "key acme is still waiting")
	})
}
