package registrar

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// ownSettings returns the value to record for each of the receivers, by key. An Outbox runs its own relay, so it has none.
func (r *Registrar) ownSettings(receivers []*waybill.Receiver) map[string]string {
	all, lanes := map[string]string{}, r.store.Info().Registry.Lanes()
	for _, receiver := range receivers {
		if !stored.OfOutbox(receiver.Key) {
			all[receiver.Key] = owners.Encode(owners.SettingsOf(receiver, lanes[receiver.Lane]))
		}
	}
	return all
}

// settingsChanges records the options for programs that don't have the code. As with a relay's rules, the last start wins,
// but an old process that restarts during a deploy must not end an order.
func (c *comparison) settingsChanges() (all []sqldb.Statement) {
	settings, wanted := c.records.Settings(c.service()), c.ownSettings(c.compared)
	for key, own := range wanted {
		recorded, isRecorded := settings[key]
		if !isRecorded {
			name := c.records.SettingsName(key, c.service())
			all = append(all, declared.Fact{Kind: owners.SettingsKind, Name: name, Service: c.service(), Value: own}.Set(c.db))
			continue
		}
		if own == recorded.Value {
			continue
		}
		isWeaker := flow.Declared(new(recorded.Receiver())).IsStricter(flow.Declared(c.store.Info().Registry.Receiver(key)))
		theirs := digest(key, "settings", recorded.Value)
		isNewer := !isWeaker && (c.isStarting || (c.isStandingIn && c.isUndeclared(recorded.Fact, theirs)))
		if isNewer || c.isAbandoned(recorded.Fact, theirs) {
			all = append(all, recorded.Update(c.db, own))
		}
	}
	return append(all, c.runningChanges(settings, wanted)...)
}
