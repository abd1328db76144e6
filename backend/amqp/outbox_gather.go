package amqp

import (
	"slices"
	"time"
)

// Publishing a group of messages takes a claim, a take and an ack, however small the group is. So a busy Outbox waits
// between two groups, and lets messages accumulate. A quiet one doesn't, because it would only delay a lone message or
// each reply in a conversation, and save nothing.

const (
	defaultGathering = 60 * time.Millisecond
	// longestGathering keeps a relay well within the time in which it has to read its lane again.
	longestGathering = time.Second
	// busyMessages within the gathering time make an Outbox busy.
	busyMessages = 3
)

// gathering decides whether the relay waits before its next claim.
type gathering struct {
	length time.Duration           // negative for never
	sentAt [busyMessages]time.Time // of the newest messages, the oldest first
}

// GatherFor is called by the relay after each group that wasn't full.
func (g *gathering) GatherFor(messages int) time.Duration {
	now := time.Now()
	all := append(g.sentAt[:], slices.Repeat([]time.Time{now}, min(messages, busyMessages))...)
	g.sentAt = [busyMessages]time.Time(all[len(all)-busyMessages:])
	if now.Sub(g.sentAt[0]) < g.length {
		return g.length
	}
	return 0
}
