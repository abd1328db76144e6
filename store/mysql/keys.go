package mysql

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// A unique index cannot keep keys unique here, because after a rollback InnoDB turns the locks of those who have waited for
// the key into gap locks. So a transaction locks the key's row in waybill_key, which another connection has committed, and
// then looks for the key among the events or deliveries. A cancel locks the keys that it frees. An ack and a prune do not.

// takeKeys locks the keys of new events. If one is in use, it returns its event and the error of Fire.
func (s *step) takeKeys(plans []*waybill.Plan) (holder []int64, err error) {
	var keys []port.Key
	all := port.Keys{}
	for _, plan := range plans {
		added, err := all.Add(plan)
		if err != nil {
			return nil, err
		}
		// No other event can have the label of a task, or the key of an id that was just generated.
		isNew := func(key port.Key) bool {
			if key.Place == firstUniqueKey {
				return key.Text == rows.NewKey(plan)
			}
			return key.Place == dedupeKey && stored.IsTaskLabel(key.Text) && strings.HasPrefix(plan.Event.Name, stored.OwnPrefix)
		}
		keys = append(keys, slices.DeleteFunc(added, isNew)...)
	}
	inUse, err := s.lockKeys(keys, true)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if event, found := inUse[key]; found && key.Place == dedupeKey {
			return port.Refuse(s.dedupe.plans[key.Text], event, s.dedupe.names[key.Text])
		} else if found {
			return []int64{event}, key.InUse()
		}
	}
	return nil, nil
}

// uniqueKeys returns the keys among the two texts of a delivery.
func uniqueKeys(texts [2]string) (keys []port.Key) {
	for i, text := range texts {
		if text != "" {
			keys = append(keys, port.Key{Place: firstUniqueKey + i, Text: text})
		}
	}
	return keys
}

// orderedKeysOf returns the ordered keys of an event. A transaction locks them before its deliveries get their ids, so the
// ids of a key are in the order of the commits.
func (d *database) orderedKeysOf(plan *waybill.Plan) (keys []port.Key) {
	for _, planned := range plan.Deliveries {
		if planned.Target != "" && flow.Declared(d.registry.Receiver(planned.Receiver)).Ordered {
			keys = append(keys, port.Key{Place: orderedKey, Text: planned.Target})
		}
	}
	return keys
}

func (s *step) lockOrderedKeys(keys []port.Key) error {
	if len(keys) == 0 {
		return nil
	}
	switch err := s.lockKeyRows(keys); {
	case err == nil:
		return nil
	case numberOf(err) == errDeadlock:
		return fmt.Errorf("lock %s: %w: fire ordered keys sorted as text, or all in one FireAll", describeKeys(keys), err)
	default:
		return fmt.Errorf("lock %s, which an open transaction may have fired: %w", describeKeys(keys), err)
	}
}

func (d *database) LockKeys(ctx context.Context, events func(each func(event any) error) error) error {
	isOrdered := func(r *waybill.Receiver) bool { return flow.Declared(r).Ordered }
	if d.bound == nil || !slices.ContainsFunc(d.registry.Receivers(""), isOrdered) {
		return nil
	}
	keys := map[port.Key]bool{}
	err := events(func(event any) error {
		plan, err := d.registry.Plan(txchain.ForTargets(ctx, waybill.FromSQL(d.bound.tx)), event)
		if err != nil {
			return err
		}
		for _, key := range d.orderedKeysOf(plan) {
			keys[key] = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.searching().step(ctx, func(s *step) error { return s.lockOrderedKeys(slices.Collect(maps.Keys(keys))) })
}

// use is a row that has a key.
type use struct {
	key             port.Key
	event, delivery int64 // a dedupe key has no delivery
}

func eventsByKey(uses []use) map[port.Key]int64 {
	found := map[port.Key]int64{}
	for _, u := range uses {
		found[u.key] = u.event
	}
	return found
}

// usesSQL finds the deliveries with the unique @keys, by port.Key.Place.
var usesSQL = [...]string{
	firstUniqueKey:  `SELECT unique_key_1, event_id, id FROM waybill_delivery FORCE INDEX (by_unique_key_1) WHERE unique_key_1 IN (@keys)`,
	secondUniqueKey: `SELECT unique_key_2, event_id, id FROM waybill_delivery FORCE INDEX (by_unique_key_2) WHERE unique_key_2 IN (@keys)`,
}

// findUses returns the uses of keys in one view.
func (s *step) findUses(in *database, keys []port.Key) (all []use, err error) {
	for place, text := range usesSQL {
		read := func(r scan.Row, u *use) error {
			u.key.Place = place
			return r.Scan(&u.key.Text, &u.event, &u.delivery)
		}
		ofPlace := slices.DeleteFunc(slices.Clone(keys), func(key port.Key) bool { return key.Place != place })
		for some := range slices.Chunk(column(ofPlace, func(key port.Key) string { return key.Text }), maxIDs) {
			var found []use
			if place == dedupeKey {
				found, err = s.findDedupeUses(in, some)
			} else {
				found, err = queryIn(s, in, read, text+` AND @visible`+limitSQL(-1), named.Args{"keys": some})
			}
			if err != nil {
				return nil, fmt.Errorf("look for keys: %w", err)
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

// lockKeys locks keys until the end of the transaction, and returns the events of those that are in use. With orRefuse, it
// locks nothing if one is in use and no open transaction is freeing it. So duplicates don't wait for each other.
func (s *step) lockKeys(keys []port.Key, orRefuse bool) (map[port.Key]int64, error) {
	var uses []use
	areNew := true
	err := s.lockKeyRowsWith(keys, s.keyLocker(), func() (_ bool, err error) {
		if areNew = false; orRefuse {
			uses, err = s.findLastingUses(keys)
		}
		return len(uses) > 0, err
	})
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", describeKeys(keys), err)
	}
	if len(uses) == 0 {
		uses, err = s.findCurrentUses(keys, areNew)
	}
	return eventsByKey(uses), err
}

// findLastingUses returns the committed uses that no open transaction has removed.
func (s *step) findLastingUses(keys []port.Key) ([]use, error) {
	before, err := s.findUses(s.db.lookup(committed), keys)
	if len(before) == 0 || before[0].key.Place == dedupeKey {
		return before[:min(1, len(before))], err // only a prune frees a dedupe key
	}
	after, err := s.findUses(s.db.lookup(uncommitted), keys)
	return slices.DeleteFunc(before, func(u use) bool { return !slices.Contains(after, u) }), err
}

// freedSQL returns the deliveries that a transaction has settled, or that have lost their second key: see FreeKey.
const freedSQL = settledSQL + `
 UNION ALL
SELECT id FROM waybill_delivery FORCE INDEX (PRIMARY) WHERE id IN (@second) AND @visible AND unique_key_2 IS NULL`

// findCurrentUses returns the uses of locked keys, after the transaction's own changes. If their rows in waybill_key are
// new, the transaction cannot have fired them.
func (s *step) findCurrentUses(keys []port.Key, areNew bool) ([]use, error) {
	if !s.db.hasSnapshot() {
		return s.findUses(s.db, keys)
	}
	uses, err := s.findUses(s.db.lookup(committed), keys)
	own := s.db.ownChanges(s.db.lookup)
	if err != nil || own == nil || (areNew && len(uses) == 0) {
		return uses, err
	}
	if len(uses) > 0 {
		var ids, second []int64
		for _, u := range uses {
			if ids = append(ids, u.delivery); u.key.Place == secondUniqueKey {
				second = append(second, u.delivery)
			}
		}
		freed, err := queryIn(s, own, scan.One[int64], freedSQL, named.Args{"ids": ids, "second": second})
		if err != nil {
			return nil, fmt.Errorf("look for freed keys: %w", err)
		}
		uses = slices.DeleteFunc(uses, func(u use) bool { return slices.Contains(freed, u.delivery) })
	}
	added, err := s.findUses(own, keys)
	return append(uses, added...), err
}

func describeKeys(keys []port.Key) string {
	if len(keys) == 1 {
		return fmt.Sprintf("the key %q", keys[0].Text)
	}
	return fmt.Sprintf("%d keys, the first %q", len(keys), keys[0].Text)
}

// withFreeKeys returns those of the items that can become owed, because their unique keys are free. It locks the keys.
// optional, unless it is nil, takes an item of which only the second key is in use, and returns it without that key.
func withFreeKeys[T any](s *step, items []T, keysOf func(T) [2]string, optional func(T) T) (free []T, err error) {
	keyAt := func(item T, i int) port.Key { return port.Key{Place: firstUniqueKey + i, Text: keysOf(item)[i]} }
	var keys []port.Key
	for _, item := range items {
		keys = append(keys, uniqueKeys(keysOf(item))...)
	}
	inUse, err := s.lockKeys(keys, false)
	if err != nil {
		return nil, err
	}
	isUsed := func(key port.Key) bool {
		_, found := inUse[key]
		return found && key.Text != ""
	}
	for _, item := range items {
		if optional != nil && isUsed(keyAt(item, 1)) {
			item = optional(item)
		}
		if first, second := keyAt(item, 0), keyAt(item, 1); !isUsed(first) && !isUsed(second) {
			inUse[first], inUse[second] = 0, 0
			free = append(free, item)
		}
	}
	return free, nil
}
