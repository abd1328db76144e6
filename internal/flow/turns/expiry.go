package turns

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

// A row that is too late is claimed like any other, and the relay then cancels it. But a key that runs one row at a time
// would lose a whole claim to each such row, and never get through a backlog that expires faster than that. So if the
// relay is going to cancel them before the claim commits, a key drops all late rows in front of its first live one. They
// count against nothing, and the live row is chosen in the same claim.
//
// Only a key that could run a row drops any. While it has a call running, its held rows may be part of that call.

const (
	// mostDropped is how many rows one claim drops.
	mostDropped = 500
	// firstDropRead keeps claims cheap under lasting overload, when only a few rows have expired since the last one.
	firstDropRead = 32
	// looksInBulk replaces fewestLooks, because a stale backlog can have a key for each row.
	looksInBulk = 100
)

func dropsInBulk(request store.ClaimRequest, receiver string, inTx bool) bool {
	_, listed := request.MinTimeLeft[receiver]
	return listed && inTx
}

// dropExpired drops the first rows of keys, and reads on until each key has a live row or none.
func (c *claim) dropExpired(keys []*key) error {
	if !c.inBulk {
		return nil
	}
	keys = slices.Clone(keys)
	for size := firstDropRead; ; size = mostDropped {
		keys = slices.DeleteFunc(keys, func(k *key) bool { return !c.dropFirst(k) })
		if len(keys) == 0 || len(c.dropped) == mostDropped {
			return nil
		}
		query := Query{PerKey: min(size, (mostDropped-len(c.dropped))/len(keys)+1)}
		for _, k := range keys {
			query.Held = append(query.Held, From{k.Key, k.readTo + 1})
		}
		found, err := c.tables.Read(query)
		if err != nil {
			return err
		}
		held := byKey(found.Held)
		for _, k := range keys {
			pending := slices.DeleteFunc(slices.Clone(k.pending), func(row Row) bool { return row.ID <= k.readTo })
			k.next = inOrder(held[k.Key], pending)
			k.noteRead(held[k.Key], query.PerKey)
		}
	}
}

// dropFirst reports whether the key has dropped all held rows that were read, and may have more.
func (c *claim) dropFirst(k *key) (readOn bool) {
	for len(c.dropped) < mostDropped && k.ready() && k.isTooLate(k.next[0], c.Now) {
		row := k.next[0]
		k.next = k.next[1:]
		c.dropped = append(c.dropped, row.ID)
		if k.ordered && c.Now.Sub(row.DueAt) < c.declared.ExpiresAfter {
			c.mustDrop = append(c.mustDrop, row.ID)
		}
		if k.ordered && c.rules.Latest {
			c.keepNewestEvent(row)
		} else if row.ID == k.readTo {
			k.next = nil // ordinary rows with higher ids must not pass the held ones that are unread
			return true
		}
	}
	return false
}

// chooseOldestInTime is chooseOldest for a claim that drops in bulk.
func (c *claim) chooseOldestInTime(room int) error {
	var found Found
	for _, extra := range []int{firstDropRead, mostDropped} {
		var err error
		if found, err = c.tables.Read(Query{Oldest: room + extra}); err != nil {
			return err
		}
		if len(found.Pending) < room+extra || !c.all.isTooLate(found.Pending[extra], c.Now) {
			break
		}
	}
	for _, row := range found.Pending {
		c.changes.ReadUntil = clock.EarliestSet(c.changes.ReadUntil, row.At)
		switch {
		case c.all.isTooLate(row, c.Now):
			c.dropped = append(c.dropped, row.ID)
		case room > 0:
			c.add(row)
			room--
		}
	}
	c.more = c.more || (room > 0 && len(c.dropped) > 0)
	return nil
}

// markTooLate takes the claimed rows. It fails if a lock has left a row behind that could run after its successor.
func (c *claim) markTooLate(rows []store.Claimed) error {
	if len(c.tooLate)+len(c.dropped) == 0 {
		return nil
	}
	missing := map[int64]bool{}
	for _, id := range slices.Concat(c.tooLate, c.dropped) {
		missing[id] = true
	}
	for i, row := range rows {
		rows[i].TooLate = missing[row.DeliveryID]
		delete(missing, row.DeliveryID)
	}
	for _, id := range c.mustDrop {
		if missing[id] {
			return fmt.Errorf("drop delivery %d: another session locks it", id)
		}
	}
	return nil
}
