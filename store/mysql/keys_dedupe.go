package mysql

import (
	"cmp"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// Every service locks the plain dedupe key, so that lock also covers the key's owners.Records.OwnKey.

// dedupeKeys are those of one Fire.
type dedupeKeys struct {
	records *owners.Records
	plans   map[string]*waybill.Plan // by dedupe key
	names   map[string]string        // of the earlier events with those keys
	stored  map[string]string        // the text to store for those that another service's event has
}

func newDedupeKeys(records *owners.Records, plans []*waybill.Plan) *dedupeKeys {
	k := &dedupeKeys{records: records, plans: map[string]*waybill.Plan{}, names: map[string]string{}, stored: map[string]string{}}
	for _, plan := range plans {
		k.plans[plan.DedupeKey] = plan
	}
	return k
}

func (k *dedupeKeys) toStore(plan *waybill.Plan) string {
	return cmp.Or(k.stored[plan.DedupeKey], plan.DedupeKey)
}

const dedupeUsesSQL = `
SELECT dedupe_key, id, COALESCE(service, ''), name FROM waybill_event FORCE INDEX (by_dedupe_key)
 WHERE dedupe_key IN (@keys) AND @visible`

// findDedupeUses returns the events that make those with these keys duplicates, and notes the keys that other services have.
func (s *step) findDedupeUses(in *database, keys []string) (all []use, err error) {
	k, texts := s.dedupe, slices.Clone(keys)
	for _, key := range keys {
		if own := k.records.OwnKey(k.plans[key]); own != "" {
			texts = append(texts, own)
		}
	}
	found, err := queryIn(s, in, owners.ScanKeyUse, dedupeUsesSQL+limitSQL(-1), named.Args{"keys": texts})
	for _, key := range keys {
		if stored, earlier := k.records.KeyToStore(k.plans[key], found); earlier.Event != 0 {
			all, k.names[key] = append(all, use{key: port.Key{Place: dedupeKey, Text: key}, event: earlier.Event}), earlier.Name
		} else if stored != key {
			k.stored[key] = stored
		}
	}
	return all, err
}
