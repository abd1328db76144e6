package turns_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
)

func (b *testBundle) pause(key string, length time.Duration) {
	b.Helper()
	pause := &flow.Pause{By: "ann", Reason: "a move", Since: must(b.store.Now(b.Context()))(b.T)}
	if length > 0 {
		pause.Until = pause.Since.Add(length)
	}
	b.limit(flow.Setting{Scope: flow.OneKey, Target: key, Pause: pause})
}

func (b *testBundle) resume(key string) {
	b.Helper()
	b.limit(flow.Setting{Scope: flow.OneKey, Target: key, Resume: true})
}

func TestPausedKeyKeepsItsOrder(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2 b1 b2")
		b.claims("a1 b1")
		b.pause("a", 0)
		b.pause("c", 0) // it has no rows yet
		stale := b.queued["a1"]
		b.claims("b1")
		if taken := must(b.store.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{stale}}))(b.T); len(taken) > 0 {
			b.Fatal("a worker can still take the queued delivery of the paused key")
		}
		b.succeed("b1")
		b.db.Advance(48 * time.Hour)
		b = b.process(ordered())
		b.fire("a3 c1")
		b.claims("b2")
		b.succeed("b2")
		if wait := b.waits("a", flow.Paused); wait.Behind != 3 || wait.Pause.By != "ann" {
			b.Errorf("the paused key has %+v", wait)
		}
		b.resume("a")
		for _, name := range []string{"a1", "a2", "a3"} {
			b.claims(name)
			b.succeed(name)
		}
		b.claims("")
	})
}

func TestPauseAndLimitOfAKeyKeepEachOther(t *testing.T) {
	onEachStore(t, withTargets(), func(b *testBundle) {
		b.fire("a1 a2 a3 b1")
		b.pause("a", 0)
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "a", Concurrency: new(2)})
		b.claims("b1")
		b.succeed("b1")
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "a", Reset: true})
		b.claims("")
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "a", Concurrency: new(1)})
		b.resume("a")
		b.claims("a1")
	})
}

func TestPauseOfAKeyEnds(t *testing.T) {
	onEachStore(t, withTargets(), func(b *testBundle) {
		b.fire("a1 a2")
		b.pause("a", time.Hour)
		b.claims("")
		b.db.Advance(50 * time.Minute)
		b.claims("")
		b.db.Advance(10 * time.Minute)
		b.claims("a1 a2")
	})
}

func TestExpiredPauseLeavesNothing(t *testing.T) {
	onEachStore(t, withTargets(), func(b *testBundle) {
		b.fire("a1 a2 b1")
		b = b.process(declare(waybill.Options{})) // as for an Outbox, only the pause makes keys take turns
		b.pause("a", time.Hour)
		b.pause("b", 2*time.Hour)
		b.pause("c", time.Hour)
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "c", Concurrency: new(0)})
		b.claims("")
		b.db.Advance(time.Hour + time.Minute)
		b.claims("a1 a2")
		b.succeed("a1 a2")
		if n := b.db.Count("flow WHERE scope = 'key'"); n != 2 {
			b.Errorf("%d keys have a row, want the paused one and the one with a limit", n)
		}
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "c", Reset: true})
		b.db.Advance(time.Hour)
		b.claims("b1")
		if n := b.db.Count("flow WHERE scope = 'key'"); n != 0 {
			b.Errorf("%d keys have a row after all pauses have expired", n)
		}
	})
}
