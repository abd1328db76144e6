package crashes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestADeadRunDoesNotKeepOthersWaiting(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options
		before, mostKills int
	}{
		"a concurrency of 1":         {options{oneVideo: true}, 3, 3},
		"OnMany":                     {options{inCalls: true}, 25, 4},
		"OnMany, first of its call":  {options{inCalls: true}, 0, 3},
		"OnMany with the quarantine": {options{inCalls: true, quarantine: true}, 25, 5},
		"OnMany in a single process": {options{inCalls: true, joined: true}, 25, 4},
	} {
		c.sqlite = true
		scenario(t, name, c.options, func(b *testBundle) {
			b.fire(c.before, video(time.Millisecond))
			b.fire(1, poison)
			b.fire(60-c.before, video(time.Millisecond))
			b.start(1)
			b.wantVideosWithin(time.Minute)
			b.wantEverHeld("")
			if kills := b.killCount(); kills > c.mostKills {
				b.Errorf("%d kills, want at most %d", kills, c.mostKills)
			}
		})
	}
}

func TestTheStatusNamesASuspectThatIsSetAside(t *testing.T) {
	t.Parallel()
	for before, evidence := range map[int]string{0: "than delivery 1", 3: "than delivery 4"} {
		scenario(t, evidence, options{inCalls: true, sqlite: true}, func(b *testBundle) {
			b.fire(before, video(time.Millisecond))
			b.fire(1, poison)
			b.fire(5, video(time.Millisecond))
			b.start(1)
			b.pass(time.Minute)
			report, err := ops.Status(b.ctx, b.store, nil)
			b.check(err)
			text := advice.Plain(fmt.Sprintf("%+v", report.Problems))
			if !strings.Contains(text, evidence) {
				b.Errorf("the problems are %s", text)
			}
		})
	}
}

func TestRetryOfLostRunsFreesASuspectThatIsSetAside(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]options{"a concurrency": {oneVideo: true, sqlite: true}, "OnMany": {inCalls: true, sqlite: true}} {
		o.lease = 5 * time.Minute // so that the suspect is still waiting after the rollback
		scenario(t, name, o, func(b *testBundle) {
			b.fire(1, poison)
			b.start(1)
			b.pass(time.Minute)
			b.rollBack()
			b.pass(80 * time.Second)
			report, err := ops.Status(b.ctx, b.store, nil)
			b.check(err)
			if text := advice.Plain(fmt.Sprintf("%+v", report.Problems)); !strings.Contains(text, "bridge --namespace waybill retry --lost --receiver video") {
				b.Errorf("the problems are %s", text)
			}
			if n, _, err := ops.Retry(b.ctx, b.store, store.Filter{Receiver: "video"}, ops.Action{Lost: true}); n != 1 || err != nil {
				b.Errorf("retried %d, want 1: %v", n, err)
			}
			b.pass(10 * time.Second)
			if b.count(func(j *job) bool { return j.kills && j.done.IsZero() }) > 0 {
				b.Error("the suspect hasn't run again")
			}
		})
	}
}
