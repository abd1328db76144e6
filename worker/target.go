package worker

import (
	"maps"
	"time"

	"github.com/waybill-go/waybill"
)

const (
	// longestTurn limits the delay of a delivery that got no slot because of its target.
	longestTurn = 5 * time.Minute
	// maxIdle limits how many targets without a run are remembered.
	maxIdle = 1000
)

// targets divide the slots of their receiver in the same way. One slot is spare, and a target gets
// half unless its runs are short.
type targets map[targetKey]*targetShare

type targetKey struct{ receiver, target string }

type targetShare struct {
	share
	turn time.Time // when the last delayed delivery is due
}

// of returns nil for a delivery without a target.
func (all targets) of(d *waybill.Delivery, slots int) *targetShare {
	key := targetKey{d.Receiver, d.Target}
	if d.Target != "" && all[key] == nil {
		if len(all) > maxIdle+slots {
			maps.DeleteFunc(all, func(_ targetKey, t *targetShare) bool { return t.idle() })
		}
		all[key] = &targetShare{}
	}
	return all[key]
}

// mayRun gets the runs and the room of the receiver.
func (t *targetShare) mayRun(runs, room int) bool {
	return t.idle() || room > 1 && (t.short() || len(t.runs) < (runs+room)/2)
}

// nextTurn returns the delay of a released row. The delays grow, because a backlog would otherwise
// go through the queue again and again.
func (t *targetShare) nextTurn() time.Duration {
	gap := max(t.longest(), endWait) / time.Duration(len(t.runs))
	delay := min(max(time.Until(t.turn), 0)+gap, longestTurn)
	t.turn = time.Now().Add(delay)
	return delay
}
