package registrar

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// An event's recorded retention governs the events of programs that declare none. A longer one is recorded at once. A shorter
// one needs every running process that knows the event to ask for it, because one that leaves the setting out may be
// production, and this one a developer's laptop. A record that keeps events for longer than their service does never ends
// because its process is absent, since that may only be down.

var noRetention owners.Retention

// retentionDigests includes the events without a retention, so that others can see who hasn't agreed to a shorter one.
func (r *Registrar) retentionDigests() (all []string) {
	for event, retention := range r.ownRetentions() {
		all = append(all, retentionDigest(event, retention))
	}
	return all
}

func retentionDigest(event string, retention owners.Retention) string {
	return digest(event, "retention", owners.Encode(retention))
}

func (c *comparison) retentionChanges() (all []sqldb.Statement) {
	if c.isStarting {
		all = prune.RecordForever(c.store, c.records)
	}
	c.disagreement = nil
	isRecorded := map[string]bool{}
	for _, fact := range c.records.RetentionsOf(c.service()) {
		isRecorded[fact.Event] = true
		if own, isKnown := c.ownRetentions()[fact.Event]; isKnown && own != fact.Retention && c.mayReplace(fact, own) {
			value := owners.Encode(own)
			if own == noRetention {
				value = fact.Ended()
			}
			all = append(all, fact.Update(c.db, value))
		}
	}
	for event, own := range c.ownRetentions() {
		if !isRecorded[event] && own != noRetention && c.mayReplace(owners.RetentionFact{Event: event}, own) {
			name := owners.RetentionName(event, c.records.First(c.service()))
			fact := declared.Fact{Kind: owners.RetentionKind, Name: name, Service: c.service(), Value: owners.Encode(own)}
			all = append(all, fact.Add(c.db))
		}
	}
	return all
}

func (c *comparison) mayReplace(recorded owners.RetentionFact, own owners.Retention) bool {
	isGone := func() bool {
		digest := retentionDigest(recorded.Event, recorded.Retention)
		return c.isAbandoned(recorded.Fact, digest) || (c.isStandingIn && c.isUndeclared(recorded.Fact, digest))
	}
	usual := prune.TimeOf(c.records, c.service())
	if usual == stored.Forever { // it overrides every record, and the default may follow it
		usual = store.DefaultKeep
	}
	switch {
	case own == noRetention:
		return recorded.Keep <= min(usual, store.DefaultKeep) && isGone() // a longer time of the service can end
	case recorded.Retention == noRetention:
		return own.Keep >= usual || own == recorded.Was || c.allAgree(recorded.Event, "")
	case own.Longest(recorded.Retention) == own:
		return true
	case own.Keep >= usual:
		return isGone() && c.allAgree(recorded.Event, fmt.Sprintf(", or run `bridge %s retention %s default --event %s`",
			identity.FlagsOf(c.ctx, c.store), c.service(), escape.Shell(recorded.Event)))
	}
	return isGone() && c.allAgree(recorded.Event, "")
}

// allAgree reports whether no running process knows the event without a retention. Otherwise it sets the disagreement.
func (c *comparison) allAgree(event, otherWay string) bool {
	if !c.knowsProcesses() {
		return false
	}
	i := slices.IndexFunc(c.running, func(p store.Process) bool {
		return slices.Contains(p.Queue.Declares, retentionDigest(event, noRetention))
	})
	if i < 0 {
		return true
	}
	c.disagreement = fmt.Errorf("the %s %s doesn't declare the Keep or Delete of %s, so events that are fired without it keep "+
		"their longer time: declare it in all relays and workers of %s%s", c.running[i].Kind, c.running[i].ID, event, c.service(), otherWay)
	return false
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

// EndRetention ends an event's recorded retention for an operator. A process that declares another one then records that.
func EndRetention(ctx context.Context, st store.Store, service, event string) error {
	records, err := owners.Read(ctx, st.Tables())
	if err != nil {
		return err
	}
	running, err := heartbeat.Running(ctx, st)
	if err != nil {
		return err
	}
	var changes []sqldb.Statement
	for _, fact := range records.RetentionsOf(service) {
		if fact.Event != event || fact.Retention == noRetention {
			continue
		}
		for _, p := range running {
			if records.Same(p.Queue.Service, service) && slices.Contains(p.Queue.Declares, retentionDigest(event, fact.Retention)) {
				return input.Errorf("the running %s %s still declares this retention: deploy it without that first", p.Kind, p.ID)
			}
		}
		changes = append(changes, fact.Update(st.Tables(), owners.Encode(noRetention)))
	}
	if changes == nil {
		return input.NotFoundf("%s hasn't recorded a retention for %q: `bridge retention` lists the events that have one", service, event)
	}
	return owners.Write(ctx, st.Tables(), changes...)
}
