package turns

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
)

// keep writes the state of a key after a look, unless it only continues waiting for its turn.
func (c *claim) keep(k *key) {
	needsState := k.plan()
	switch {
	case !needsState:
		c.changes.Delete = append(c.changes.Delete, *k.stored)
		c.changes.Forget = append(c.changes.Forget, k.Key)
	case k.changed() || k.added > 0:
		c.replace(k.stored, *k.State)
	}
}

// keepTouched writes what turn requests and ordinary rows have changed about keys without a look.
func (c *claim) keepTouched(keys []*key) {
	for _, k := range keys {
		if k.touched && k.changed() {
			k.decay()
			c.replace(k.stored, *k.State)
		}
	}
}

func (c *claim) replace(stored *flowrows.State, next flowrows.State) {
	if stored != nil {
		c.changes.Delete = append(c.changes.Delete, *stored)
	}
	c.changes.Insert = append(c.changes.Insert, next)
}

// keepOwn writes the state of the receiver. Its TurnAt lets the next read of turns skip deleted ones.
func (c *claim) keepOwn() {
	own := c.all.State
	own.WrittenAt = c.Now
	own.TurnAt = c.Now
	if len(c.Turns) > 0 {
		own.TurnAt = c.Turns[0].TurnAt
	}
	own.Waits, own.NotBefore = c.ownWait()
	c.changes.Delete = append(c.changes.Delete, c.Own...)
	c.changes.Insert = append(c.changes.Insert, *own)
}

// ownWait returns which limit of the whole receiver is reached, and until when a claim is useless.
func (c *claim) ownWait() (reason flow.Reason, notBefore time.Time) {
	if c.changes.Wake != nil || c.all.room() > 0 {
		if slices.ContainsFunc(c.keys, func(k *key) bool { return k.Waits == flow.Share && k.holdsConcurrency() }) {
			return flow.Concurrency, c.Now // for the status: more workers would not help
		}
		return "", time.Time{}
	}
	if c.all.waitsForShared() {
		if c.all.Reserved.Runs == 0 { // new work has to cause a claim at once, so that it gets its place
			return "", time.Time{}
		}
		return flow.Rate, c.all.Reserved.At
	}
	reason, notBefore = c.all.wait()
	switch {
	case reason == flow.Concurrency:
		return reason, c.Now.Add(flowrows.Horizon)
	case c.all.limit.Free(c.all.bucket()) > 0: // a whole burst is queued, so workers are the limit
		return "", notBefore
	}
	return reason, notBefore
}
