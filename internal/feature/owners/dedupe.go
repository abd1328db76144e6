package owners

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Each service has its own dedupe keys, but one unique index covers all events. So a key is stored
// as it is unless another service already has it, and every Fire also looks for the form that it gets in that case.

// KeyUse is a stored dedupe key.
type KeyUse struct {
	Key           string
	Event         int64
	Service, Name string // of the event
}

// ScanKeyUse reads the fields in their order.
func ScanKeyUse(r scan.Row, use *KeyUse) error {
	return r.Scan(&use.Key, &use.Event, &use.Service, &use.Name)
}

// UsesOf returns the events of all known services that have a dedupe key.
func (r *Records) UsesOf(ctx context.Context, db sqldb.Tables, key string) ([]KeyUse, error) {
	keys := []string{key}
	for _, service := range r.services {
		keys = append(keys, stored.DedupeKeyOf(key, service))
	}
	return sqldb.Find(ctx, db.Searching(), "find the events with the dedupe key", ScanKeyUse, feature.SQL(db).keyUses, named.Args{"keys": keys})
}

// Earlier returns the events that keep a service from using dedupe keys, by key.
func (r *Records) Earlier(ctx context.Context, db sqldb.Tables, service string, keys []string) (map[string]KeyUse, error) {
	all := slices.Clone(keys)
	for _, key := range keys {
		all = append(all, r.OwnKey(&waybill.Plan{DedupeKey: key, Service: service}))
	}
	uses, err := sqldb.Find(ctx, db, "find the events with the dedupe keys", ScanKeyUse,
		feature.SQL(db).keyUses, named.Args{"keys": all})
	earlier := map[string]KeyUse{}
	for _, key := range keys {
		if _, use := r.KeyToStore(&waybill.Plan{DedupeKey: key, Service: service}, uses); use.Event != 0 {
			earlier[key] = use
		}
	}
	return earlier, err
}

// OwnKey returns what is stored for an event's dedupe key if another service's event has the plain one, or "" if that
// can't happen. The first event always gets the plain key, because rows from SQL only know that.
func (r *Records) OwnKey(plan *waybill.Plan) string {
	if plan.DedupeKey == "" || plan.Service == "" || stored.IsTaskLabel(plan.DedupeKey) {
		return ""
	}
	return stored.DedupeKeyOf(plan.DedupeKey, r.First(plan.Service))
}

// KeyToStore takes the uses of an event's dedupe key and of its OwnKey. It returns the use that keeps this event
// from being fired, or else the text to store.
func (r *Records) KeyToStore(plan *waybill.Plan, uses []KeyUse) (key string, earlier KeyUse) {
	key, own := plan.DedupeKey, r.OwnKey(plan)
	for _, use := range uses {
		switch {
		case use.Key == plan.DedupeKey && own != "" && use.Service != "" && !r.Same(use.Service, plan.Service):
			key = own
		case use.Key == plan.DedupeKey, use.Key == own:
			return plan.DedupeKey, use
		}
	}
	return key, KeyUse{}
}
