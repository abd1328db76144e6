package amqp

import (
	"slices"
	"time"
)

// Publishing a group of messages takes a claim, a take and an ack, however small the group is. So a busy Outbox waits
// between two groups, and lets messages accumulate. A quiet one doesn't, because it would only delay a lone message, and
// save nothing. A quick conversation looks busy, but its next message only comes after the previous one has arrived. So
// after a wait that has collected just one message, the Outbox stops waiting for a while, or until it sees a larger group.

const (
	defaultGathering = 60 * time.Millisecond
	// longestGathering keeps a relay well within the time in which it has to read its lane again.
	longestGathering = time.Second
	// busyMessages within the gathering time make an Outbox busy.
	busyMessages = 3
	// restAfterMiss is how many gathering times pass before the next try, so a conversation loses 5% of its time.
	restAfterMiss = 20
)

// gathering decides whether the relay waits before its next claim.
type gathering struct {
	length    time.Duration           // negative for never
	sentAt    [busyMessages]time.Time // of the newest messages, the oldest first
	waited    bool                    // before the current group
	restUntil time.Time
}

// GatherFor is called by the relay after each group that wasn't full.
func (g *gathering) GatherFor(messages int) time.Duration {
	now := time.Now()
	if messages > 1 {
		g.restUntil = time.Time{}
	} else if g.waited {
		g.restUntil = g.sentAt[busyMessages-1].Add(restAfterMiss * g.length)
	}
	all := append(g.sentAt[:], slices.Repeat([]time.Time{now}, min(messages, busyMessages))...)
	g.sentAt = [busyMessages]time.Time(all[len(all)-busyMessages:])
	g.waited = now.Sub(g.sentAt[0]) < g.length && now.After(g.restUntil)
	if g.waited {
		return g.length
	}
	return 0
}
