package owners

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// A program without a service's code, such as a stock relay, needs all of a receiver's options. They can't go into its
// Declaration, because release 0.15.0 would rewrite that without them. So they are a fact of their own. Only this file and
// running.go read it: everything else gets an ordinary waybill.Receiver, which just lacks the functions.

// SettingsKind is the kind of that fact. The name is from SettingsName, and the value is a Settings.
const SettingsKind declared.Kind = "settings"

// Settings are the effective options of a receiver and its lane, so they don't depend on the defaults of their reader.
type Settings struct {
	Key       string   `json:"key"`
	RenamedTo string   `json:"renamed_to,omitempty"`
	Events    []string `json:"events"`
	// Versions has the newest version of each event that the receiver can decode. It is nil if it doesn't decode them.
	Versions map[string]int `json:"versions,omitempty"`

	Delay        time.Duration    `json:"delay,omitempty"`
	Lease        time.Duration    `json:"lease"`
	Timeout      time.Duration    `json:"timeout"`
	MaxAttempts  int              `json:"max_attempts"`
	Backoff      [2]time.Duration `json:"backoff"`
	GiveUpAfter  time.Duration    `json:"give_up_after"`
	ExpiresAfter time.Duration    `json:"expires_after,omitempty"`
	MaxEvents    int              `json:"max_events,omitempty"`
	Subscribe    bool             `json:"subscribe,omitempty"`
	OnFailure    string           `json:"on_failure,omitempty"`
	TxType       string           `json:"tx_type,omitempty"`
	HasKey       bool             `json:"has_key,omitempty"`
	HasTargets   bool             `json:"has_targets,omitempty"`
	Flow         *flowSettings    `json:"flow,omitempty"`

	Lane       string        `json:"lane"`
	Queue      string        `json:"queue,omitempty"`
	QueueLease time.Duration `json:"queue_lease"`
	InRelay    bool          `json:"in_relay,omitempty"`
	External   bool          `json:"external,omitempty"`
}

type flowSettings struct {
	Ordered    bool          `json:"ordered,omitempty"`
	SkipFailed bool          `json:"skip_failed,omitempty"`
	Latest     bool          `json:"latest,omitempty"`
	Limit      limitSettings `json:"limit"`
	PerKey     limitSettings `json:"per_key"`
	SharedRate string        `json:"shared_rate,omitempty"`
}

type limitSettings struct {
	Concurrency int           `json:"concurrency,omitempty"`
	Rate        float64       `json:"rate,omitempty"`
	Per         time.Duration `json:"per"`
	Burst       int           `json:"burst,omitempty"`
}

// SettingsOf takes a receiver of a program, and the options of its lane.
func SettingsOf(r *waybill.Receiver, lane waybill.LaneOptions) Settings {
	s := Settings{
		Key: r.Key, RenamedTo: r.RenamedTo(), Events: append([]string{r.Event}, r.Events...),
		Delay: r.Delay, Lease: r.Lease, Timeout: r.Timeout, MaxAttempts: r.MaxAttempts,
		Backoff: [2]time.Duration{r.Backoff.Base, r.Backoff.Max}, GiveUpAfter: r.GiveUpAfter, ExpiresAfter: r.ExpiresAfter,
		MaxEvents: r.MaxEvents, Subscribe: r.Subscribe, OnFailure: r.OnFailure, TxType: r.TxType,
		Lane: r.Lane, Queue: lane.Queue, QueueLease: lane.QueueLease, InRelay: lane.InRelay, External: lane.External,
	}
	if f := r.Flow; f != nil {
		s.HasKey = f.Key != nil
		s.Flow = &flowSettings{f.Ordered, f.SkipFailed, f.Latest, limitSettings(f.Limit), limitSettings(f.PerKey), f.SharedRate}
	}
	s.HasTargets = r.Targets != nil && !s.HasKey
	for _, name := range s.Events {
		if isTooNew := func(version int) bool { return r.Accepts(&waybill.Event{Name: name, Version: version}) != nil }; isTooNew(math.MaxInt32) {
			if s.Versions == nil {
				s.Versions = map[string]int{}
			}
			s.Versions[name] = sort.Search(math.MaxInt32, isTooNew) - 1
		}
	}
	return s
}

var errNoCode = errors.New("this needs the receiver's key or targets function: use the program that declares it, or its receivers file")

// Receiver returns the receiver without its Run. A key or targets function only shows that there is one, and always fails.
func (s Settings) Receiver() waybill.Receiver {
	r := waybill.Receiver{Key: s.Key, Events: s.Events, TxType: s.TxType, Options: waybill.Options{
		Lane: s.Lane, Delay: s.Delay, Lease: s.Lease, Timeout: s.Timeout, MaxAttempts: s.MaxAttempts,
		Backoff: waybill.Backoff{Base: s.Backoff[0], Max: s.Backoff[1]}, GiveUpAfter: s.GiveUpAfter, ExpiresAfter: s.ExpiresAfter,
		MaxEvents: s.MaxEvents, Subscribe: s.Subscribe, OnFailure: s.OnFailure,
	}}
	if f := s.Flow; f != nil {
		r.Flow = &waybill.Flow{
			Ordered: f.Ordered, SkipFailed: f.SkipFailed, Latest: f.Latest, SharedRate: f.SharedRate,
			Limit: waybill.Limit(f.Limit), PerKey: waybill.Limit(f.PerKey),
		}
		if s.HasKey {
			r.Flow.Key = func(*waybill.Registry, *waybill.Event) (string, error) { return "", errNoCode }
		}
	}
	if s.HasTargets {
		r.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { return nil, errNoCode }
	}
	return r
}

// LacksCode reports whether a receiver comes from Records.Registry. It can be nil.
func LacksCode(r *waybill.Receiver) bool { return r != nil && r.Run == nil && r.RunTx == nil }

// IsStock reports whether a registry has the receivers of Records.Registry.
func IsStock(reg *waybill.Registry) bool { return slices.ContainsFunc(reg.Receivers(""), LacksCode) }

// SettingsFact is a fact of SettingsKind.
type SettingsFact struct {
	declared.Fact
	Settings
}

// SettingsName has the service, because each service runs its own Inbox under the same name.
func (r *Records) SettingsName(key, service string) string {
	return stored.OfService(key, r.First(service))
}

// Settings returns what a service has recorded for each receiver, by key. It decodes the facts at each call, because most
// programs that read the records never need them.
func (r *Records) Settings(service string) map[string]SettingsFact {
	all := map[string]SettingsFact{}
	for _, fact := range r.Facts(SettingsKind) {
		one := SettingsFact{Fact: fact}
		if !r.Same(fact.Service, service) || json.Unmarshal([]byte(fact.Value), &one.Settings) != nil {
			continue
		}
		if other, found := all[one.Key]; !found || other.Since.Before(fact.Since) { // a service can have had several names
			all[one.Key] = one
		}
	}
	return all
}

// currentSettings leaves out those that would break an order which release 0.15.0 has recorded since, as after a rollback.
func (r *Records) currentSettings(service string) map[string]SettingsFact {
	all := r.Settings(service)
	maps.DeleteFunc(all, func(key string, s SettingsFact) bool {
		recorded := r.Receiver(key)
		return recorded != nil && recorded.Ordered && s.RenamedTo == "" && (s.Flow == nil || !s.Flow.Ordered) && r.Same(recorded.Service, service)
	})
	return all
}

// Registry returns the receivers and lanes that a service runs, without their functions. Fire treats these receivers as
// undeclared, so it leaves their deliveries to a program with the code.
func (r *Records) Registry(service string) *waybill.Registry {
	reg, lanes := waybill.NewRegistry(service), map[string]SettingsFact{}
	isFormer := func(s SettingsFact) int { return min(len(s.RenamedTo), 1) }
	for _, s := range slices.SortedFunc(maps.Values(r.withRenames(r.currentSettings(service))), func(a, b SettingsFact) int {
		return cmp.Or(isFormer(a)-isFormer(b), cmp.Compare(a.Key, b.Key))
	}) {
		switch owner := r.Receiver(s.Key); {
		case slices.ContainsFunc(s.Events, stored.IsPerService) && !r.IsRemoved(s.Key):
		case owner == nil || owner.Lane == "" || r.IsOthers(s.Key, service):
			continue
		default: // release 0.15.0 keeps these up to date too
			s.Lane, s.OnFailure = owner.Lane, owner.OnFailure
		}
		if reg.Receiver(s.RenamedTo) != nil {
			reg.Rename(s.Key, reg.Keys(s.RenamedTo)[0])
			continue
		}
		addWithoutCode(reg, s.Receiver())
		if !s.Since.Before(lanes[s.Lane].Since) { // a receiver that was deleted from the code still has the old options
			lanes[s.Lane] = s
		}
	}
	for name, s := range lanes {
		reg.AddLane(name, waybill.LaneOptions{Queue: s.Queue, QueueLease: s.QueueLease, InRelay: s.InRelay, External: s.External})
	}
	return reg
}

// withRenames makes the names of a renamed receiver one receiver again, after a release from before the rename has recorded
// the former one as its own. The name with the latest settings stands for them all.
func (r *Records) withRenames(recorded map[string]SettingsFact) map[string]SettingsFact {
	all := maps.Clone(recorded)
	for key, s := range recorded {
		var latest SettingsFact
		for _, name := range r.linked[key] {
			if other, found := recorded[name]; found && other.RenamedTo == "" && !other.Since.Before(latest.Since) {
				latest = other
			}
		}
		if latest.Key != "" && latest.Key != key {
			s.RenamedTo = latest.Key
			all[key] = s
		}
	}
	return all
}

// Declaring returns a program's registry if that has the code of a receiver, and otherwise that of the receiver's owner. It is
// nil if neither has the receiver.
func (r *Records) Declaring(own *waybill.Registry, key string) *waybill.Registry {
	if receiver := own.Receiver(key); receiver != nil && !LacksCode(receiver) {
		return own
	}
	if owner := r.Receiver(key); owner != nil {
		if reg := r.Registry(owner.Service); reg.Receiver(key) != nil {
			return reg
		}
	}
	return nil
}

// addWithoutCode gets around the checks that only make sense for one release of a program. The failure events of two
// releases can form a circle, for example.
func addWithoutCode(reg *waybill.Registry, r waybill.Receiver) {
	checked := r
	checked.Run, checked.OnFailure, checked.MaxEvents = func(context.Context, *waybill.Delivery) error { return errNoCode }, "", 0
	reg.Add(checked)
	if added := reg.Receiver(r.Key); added != nil {
		added.Run, added.OnFailure, added.MaxEvents = nil, r.OnFailure, r.MaxEvents
	}
}

// WithoutSettings returns the receivers of a service that only release 0.15.0 has recorded.
func (r *Records) WithoutSettings(service string) (found []*Receiver) {
	settings := r.currentSettings(service)
	for _, receiver := range r.Receivers {
		_, hasSettings := settings[receiver.Name]
		isRunnable := receiver.Lane != "" && !receiver.Parked && !receiver.Reserved && !receiver.Adopting
		if !hasSettings && isRunnable && r.Same(receiver.Service, service) && !stored.OfOutbox(receiver.Name) {
			found = append(found, receiver)
		}
	}
	return found
}
