package turns

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/store"
)

// A task that returns Defer pauses its key or type, and is due again when that pause ends. A key's rows start in the order
// of their ids, so the same task would be the first to run. If it keeps deferring, as for one customer whose quota is used
// up, a few such tasks take all slots after each pause, and no other task of their type ever runs.
//
// So a task that has run before the end of a pause goes to the back of the line, as a retry does in Asynq: it makes way for
// the rows that were already waiting when it ran. The line has no other order than the ids, so the claim doesn't hold the
// row until those have started, and instead makes it due a little later.

// A row makes way for a tenth of the time since its last run, within these limits, so that a long wait needs few writes.
const shortestDetour, longestDetour = time.Second, time.Minute

func (c *claim) hasTasks() bool { return stored.AsynqQueue(c.receiver) != "" }

// mayHaveToMakeWay reports whether a key needs a look before the claim holds its rows. Only a look reads the key's pause.
func (c *claim) mayHaveToMakeWay(k *key) bool {
	mayBeDeferred := !k.Deferred.IsZero() || c.rules.PerKeySettings
	return k.hasTasks && mayBeDeferred && slices.ContainsFunc(k.pending, Row.hasRun)
}

// endOfTaskPause returns when the last pause that a task has asked for ends or has ended. It is zero if there was none.
func (k *key) endOfTaskPause() time.Time {
	pause := k.setting.Pause
	switch {
	case !k.hasTasks, k.ordered:
		return time.Time{}
	case pause != nil && pause.Cause == store.Throttled: // in a queue without a Flow
		return pause.Until
	}
	return k.Deferred
}

// makeWay moves the rows that have to wait for others from k.pending to k.detours. held are the key's first held rows.
func (k *key) makeWay(held []Row) {
	pauseEnds := k.endOfTaskPause()
	if pauseEnds.IsZero() {
		return
	}
	line := slices.Concat(k.queued, held, k.pending)
	k.detours = map[int64]time.Time{}
	k.pending = slices.DeleteFunc(k.pending, func(row Row) bool {
		ranBeforePauseEnded := row.hasRun() && row.LastSent.Before(pauseEnds)
		waitsLonger := func(other Row) bool { return other.wasWaitingAt(row.LastSent) }
		if !ranBeforePauseEnded || !slices.ContainsFunc(line, waitsLonger) {
			return false
		}
		detour := min(max(k.now.Sub(row.LastSent)/10, shortestDetour), longestDetour)
		k.detours[row.ID] = k.now.Add(detour)
		return true
	})
}

// unaffectedKeys returns the keys whose queued tasks can stay in the queue although the rules have changed. Each Defer in a
// queue without a Flow changes them, and must not make the relay send the tasks of all other types again.
func (c *claim) unaffectedKeys() (map[stored.Key]bool, error) {
	onlySingleKeysHaveRules := c.rules.Rules == flow.Rules{Keyed: true}
	if !c.hasTasks() || !onlySingleKeysHaveRules || len(c.keys) == 0 {
		return nil, nil
	}
	unaffected := map[stored.Key]bool{}
	query := Query{Settings: true}
	for _, k := range c.keys {
		unaffected[k.Key] = true
		query.Held = append(query.Held, k.from())
	}
	found, err := c.tables.Read(query)
	for _, row := range found.Settings {
		delete(unaffected, row.Key)
	}
	return unaffected, err
}
