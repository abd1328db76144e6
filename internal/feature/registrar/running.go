package registrar

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// This file keeps the facts of owners.RunningKind. A process that stops can't tell whether the others are about to stop too.
// So it always ends its facts, and any process that is still running writes them again. Ending one too often is harmless,
// because Fire then writes placeholders.

const leaveTimeout = time.Second

// withoutFunctions returns the process's receivers whose deliveries any program can compute.
func (r *Registrar) withoutFunctions() []*waybill.Receiver {
	return slices.DeleteFunc(slices.Clone(r.receivers), func(receiver *waybill.Receiver) bool {
		return receiver.Targets != nil || len(wish(receiver).Events) == 0
	})
}

// runningChanges takes the service's settings. It waits until the running releases agree, because the options of a canary that
// is killed would otherwise stay in force.
func (c *comparison) runningChanges(settings map[string]owners.SettingsFact, own map[string]string) (all []sqldb.Statement) {
	for _, receiver := range c.withoutFunctions() {
		recorded := settings[receiver.Key]
		fact := declared.Fact{Kind: owners.RunningKind, Name: recorded.Name, Service: c.service(), Value: owners.SettingsDigest(recorded.Value)}
		disagrees := func(p store.Process) bool {
			return slices.Contains(p.Queue.Declares, digest(receiver.Key, "lane", receiver.Lane)) &&
				!slices.Contains(p.Queue.Declares, digest(receiver.Key, "settings", recorded.Value))
		}
		current, _ := c.records.Fact(fact.Kind, fact.Name)
		isMissing := c.isRunning && recorded.Value == own[receiver.Key] && current.Value != fact.Value
		if isMissing && c.knowsProcesses() && !slices.ContainsFunc(c.running, disagrees) {
			all = append(all, fact.Set(c.db))
		}
	}
	// A new receiver may replace one whose processes were killed. If its Rename only comes later, the other's deliveries would
	// run a second time, whereas a planner drops the placeholders of events that have run.
	isNew := func(receiver *waybill.Receiver) bool {
		return c.records.Receiver(receiver.Key) == nil && !stored.IsPerService(receiver.Event)
	}
	if slices.ContainsFunc(c.compared, isNew) {
		all = append(all, c.endRunning(c.records, func(s owners.SettingsFact) bool { return c.store.Info().Registry.Receiver(s.Key) == nil })...)
	}
	return all
}

// endRunning returns the statements that end the facts for some of the service's settings.
func (r *Registrar) endRunning(records *owners.Records, ends func(owners.SettingsFact) bool) (all []sqldb.Statement) {
	for _, s := range records.Settings(r.store.Info().Registry.Service()) {
		if fact, _ := records.Fact(owners.RunningKind, s.Name); fact.Value != "" && ends(s) {
			all = append(all, fact.Update(r.db, ""))
		}
	}
	return all
}

// leave ends the facts of a process that stops. It takes a turn, so that one write is enough for a relay and a worker.
func (r *Registrar) leave(ctx context.Context) error {
	own := r.ownSettings(r.withoutFunctions())
	if len(own) == 0 || !r.isChecked || !r.isRunning {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	endTurn, err := r.known.TakeTurn(ctx)
	if err != nil {
		return err
	}
	defer endTurn()
	records, err := r.known.Current(ctx, r.db, 0)
	if err != nil {
		return err
	}
	if changes := r.endRunning(records, func(s owners.SettingsFact) bool { return s.Value == own[s.Key] }); changes != nil {
		return owners.Write(ctx, r.db, changes...)
	}
	return nil
}
