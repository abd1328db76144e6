package registrar

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

func (r *Registrar) retentionDigests() (all []string) {
	for event, retention := range r.ownRetentions() {
		if retention != (owners.Retention{}) {
			all = append(all, digest(event, "retention", owners.Encode(retention)))
		}
	}
	return all
}

func (c *comparison) retentionChanges() (all []sqldb.Statement) {
	for event, own := range c.ownRetentions() {
		name, value, usual := owners.RetentionName(event, c.records.First(c.service())), owners.Encode(own), owners.Encode(owners.Retention{})
		fact, isRecorded := c.records.Fact(owners.RetentionKind, name)
		switch {
		case isRecorded && c.isStandingIn && own.Keep == 0 && c.isLongerThanUsual(fact): // another cron job may declare it
		case isRecorded && choose(c, fact, event, "retention", fact.Value, value, usual) != fact.Value:
			all = append(all, fact.Update(c.db, value))
		case !isRecorded && value != usual:
			all = append(all, declared.Fact{Kind: owners.RetentionKind, Name: name, Service: c.service(), Value: value}.Add(c.db))
		}
	}
	return all
}

// ownRetentions has the zero value for the events that the program declares or receives without a retention.
func (r *Registrar) ownRetentions() map[string]owners.Retention {
	if r.retentions != nil {
		return r.retentions
	}
	reg := r.store.Info().Registry
	events := reg.EventNames()
	for _, receiver := range r.receivers {
		events = slices.AppendSeq(events, maps.Keys(wish(receiver).Events))
	}
	r.retentions = map[string]owners.Retention{}
	for _, event := range events {
		if !strings.Contains(event, "*") {
			r.retentions[event] = owners.DeclaredRetention(reg, event)
		}
	}
	return r.retentions
}

func (c *comparison) isLongerThanUsual(retention declared.Fact) bool {
	var recorded owners.Retention
	err := json.Unmarshal([]byte(retention.Value), &recorded)
	usual := cmp.Or(c.store.Info().Keep, store.DefaultKeep)
	return err != nil || (usual > 0 && recorded.Keep > usual)
}
