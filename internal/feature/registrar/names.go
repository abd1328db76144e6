package registrar

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// renameChanges records the program's renames. The names that only other releases know are treated like former ones, so a
// name that a rollback has left behind stops getting events by itself.
func (c *comparison) renameChanges(receiver *waybill.Receiver) (all []sqldb.Statement) {
	reg := c.store.Info().Registry
	if stored.IsPerService(receiver.Event) || c.records.IsOthers(receiver.Key, c.service()) {
		return nil
	}
	fact, isRecorded := c.records.Fact(owners.FormerNameKind, receiver.Key)
	switch current := receiver.RenamedTo(); {
	case current != "":
		if !isRecorded || (c.isStarting && !slices.Contains(c.records.Linked(receiver.Key), current)) {
			all = append(all, declared.Fact{Kind: owners.FormerNameKind, Name: receiver.Key, Service: c.service(), Value: current}.Set(c.db))
		}
		return all
	case fact.Value != "" && c.isStarting && c.isSeparate(receiver.Key, fact.Value):
		all = append(all, fact.Update(c.db, ""))
	}
	for _, name := range c.records.KeysOf(reg, receiver.Key)[len(reg.Keys(receiver.Key)):] {
		if recorded := c.records.Receiver(name); recorded != nil {
			own := owners.Declaration{Lane: recorded.Lane, Events: map[string]time.Time{}}
			if value := owners.Encode(c.merge(name, recorded, own)); value != recorded.Value {
				all = append(all, recorded.Update(c.db, value))
			}
		}
	}
	return all
}

// isSeparate reports whether the program uses a former name for a receiver of its own, besides the one that was renamed.
func (c *comparison) isSeparate(former, successor string) bool {
	reg := c.store.Info().Registry
	isOther := func(name string) bool { return reg.Receiver(name) != nil && reg.Keys(name)[0] != former }
	return isOther(successor) || slices.ContainsFunc(c.records.Linked(former), isOther)
}

// allowedChanges records the program's calls of AllowUnmatched, and ends those that no running process has. That can only
// make Waybill keep and report more events.
func (c *comparison) allowedChanges() (all []sqldb.Statement) {
	own := c.store.Info().Registry.AllowedUnmatched()
	for _, pattern := range own {
		fact := declared.Fact{Kind: owners.AllowedKind, Name: pattern + "@" + c.records.First(c.service()), Service: c.service(), Value: "true"}
		if recorded, _ := c.records.Fact(fact.Kind, fact.Name); recorded.Value == "" {
			all = append(all, fact.Set(c.db))
		}
	}
	for _, fact := range c.records.Facts(owners.AllowedKind) {
		pattern, _ := stored.ServiceIn(fact.Name)
		if fact.Value != "" && c.records.Same(fact.Service, c.service()) && !slices.Contains(own, pattern) &&
			c.isAbandoned(fact, digest(pattern, "allow_unmatched", true)) {
			all = append(all, fact.Update(c.db, ""))
		}
	}
	return all
}
