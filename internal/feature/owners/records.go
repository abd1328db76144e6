// Package owners knows which service each receiver and schedule belongs to, and what that service has declared about it.
//
// Rows only have a receiver's name, so without an owner, any program that declared the same name would run them. The
// first service to run a name records itself in table declaration. From then on, other services' relays and workers leave
// the name alone, and their Fire parks their own work under the name from stored.OfService, where nobody runs it.
//
// records.go has the stored facts, and known.go keeps a store's latest copy. The other files
// answer questions about them. Package registrar writes the facts, and package subscription applies them in Fire.
package owners

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// The kinds of facts. The service of each is the owner.
const (
	ReceiverKind  declared.Kind = "receiver"  // the value is a Declaration
	ScheduleKind  declared.Kind = "schedule"  // it has no value
	RetentionKind declared.Kind = "retention" // the name is RetentionName, and the value is a Retention
	RenamedKind   declared.Kind = "renamed"   // the name is a service, and the value is its former name
)

// Declaration is what other programs have to know about a receiver.
type Declaration struct {
	Lane string `json:"lane,omitempty"`
	// Events has the names and patterns, each with the time since which no running process declares it, or the zero time.
	Events     map[string]time.Time `json:"events,omitempty"`
	Keyed      bool                 `json:"keyed,omitempty"` // it has a key or targets function
	OnFailure  string               `json:"on_failure,omitempty"`
	Ordered    bool                 `json:"ordered,omitempty"`
	Subscribes bool                 `json:"subscribes,omitempty"` // to the events of all services

	// Parked means that the name is from stored.OfService: this service declares a receiver that another one owns.
	Parked bool `json:"parked,omitempty"`
	// Adopting is set from the first record until the existing rows are sorted out. Meanwhile nobody runs the receiver.
	Adopting bool      `json:"adopting,omitempty"`
	Added    time.Time `json:"added,omitzero"` // when it was first recorded
	// Replaces is the taken name whose parked work a hand-over has given to this one. With Reserved, no process has declared
	// this name since, so it may be a typo.
	Replaces string `json:"replaces,omitempty"`
	Reserved bool   `json:"reserved,omitempty"`
}

// Receiver is a fact of ReceiverKind.
type Receiver struct {
	declared.Fact
	Declaration
	Names []string // the keys of Events, sorted

	running *Settings // see RunningKind
}

// IsPerService reports whether it is the receiver of the RabbitMQ Outbox or of an Inbox: see stored.IsPerService.
func (r *Receiver) IsPerService() bool {
	return r.Name == stored.RabbitMQOutbox || (r.Names == nil && stored.IsPerService(stored.InboxEvent(r.Name)))
}

// Encode returns the value of a fact.
func Encode[T Declaration | Retention | Removal | Settings](value T) string {
	text, _ := json.Marshal(value) // cannot fail on the times of a clock
	return string(text)
}

// Records are the facts at one revision. They never change, and the zero value has none.
type Records struct {
	Revision  int64
	Receivers []*Receiver // by name

	receivers  map[string]*Receiver
	others     map[factKey]declared.Fact
	retentions map[string][]serviceRetention // by event
	services   []string
	linked     map[string][]string // all names of a renamed receiver, by each of them
	allowed    []declared.Fact     // see AllowsUnmatched
}

type factKey struct {
	kind declared.Kind
	name string
}

// NewRecords ignores a value that it can't decode, because a row that was changed by hand must not fail each Fire.
func NewRecords(revision int64, facts []declared.Fact) *Records {
	r := &Records{
		Revision: revision, receivers: map[string]*Receiver{}, others: map[factKey]declared.Fact{},
		linked:     map[string][]string{},
		retentions: map[string][]serviceRetention{},
	}
	for _, fact := range facts {
		if !slices.Contains(r.services, fact.Service) && fact.Service != "" {
			r.services = append(r.services, fact.Service)
		}
		if fact.Kind == ReceiverKind {
			receiver := &Receiver{Fact: fact}
			_ = json.Unmarshal([]byte(fact.Value), &receiver.Declaration)
			for name := range receiver.Events {
				receiver.Names = append(receiver.Names, name)
			}
			slices.Sort(receiver.Names)
			r.Receivers, r.receivers[fact.Name] = append(r.Receivers, receiver), receiver
			continue
		}
		r.others[factKey{fact.Kind, fact.Name}] = fact
		switch {
		case fact.Value == "":
		case fact.Kind == FormerNameKind:
			r.link(fact.Name, fact.Value)
		case fact.Kind == AllowedKind, fact.Kind == DismissedKind:
			r.allowed = append(r.allowed, fact)
		}
		var retention Retention
		if fact.Kind == RetentionKind && json.Unmarshal([]byte(fact.Value), &retention) == nil && retention != (Retention{}) {
			event, _ := stored.ServiceIn(fact.Name)
			r.retentions[event] = append(r.retentions[event], serviceRetention{retention, fact.Service})
		}
	}
	for _, fact := range r.Facts(RunningKind) {
		r.noteRunning(fact)
	}
	return r
}

// Receiver returns the record with that name, or nil.
func (r *Records) Receiver(name string) *Receiver { return r.receivers[name] }

// Fact returns a fact of another kind than ReceiverKind.
func (r *Records) Fact(kind declared.Kind, name string) (declared.Fact, bool) {
	fact, found := r.others[factKey{kind, name}]
	return fact, found
}

// Facts returns all facts of such a kind, by name.
func (r *Records) Facts(kind declared.Kind) (facts []declared.Fact) {
	for key, fact := range r.others {
		if key.kind == kind {
			facts = append(facts, fact)
		}
	}
	slices.SortFunc(facts, func(a, b declared.Fact) int { return strings.Compare(a.Name, b.Name) })
	return facts
}

// Services returns the names of the services that have recorded anything.
func (r *Records) Services() []string { return slices.Clip(r.services) }

// statements are the texts for one database.
type statements struct {
	revision string // returns that of stored.DeclarationsRow, or no row
	revise   string // sets it to @revision
	keyUses  string // returns a KeyUse for each of the dedupe @keys that is stored

	knownFor time.Duration `sql:"optional"` // see FireNoticesAfter
}

var feature = sqldb.NewFeature("owners", &postgres, &mysql, &sqlite)

// FireNoticesAfter returns how long Fire can miss a change of the facts.
func FireNoticesAfter(db sqldb.Tables) time.Duration { return feature.SQL(db).knownFor }

// Read reads the revision first, so that it is never newer than the facts.
func Read(ctx context.Context, db sqldb.Tables) (*Records, error) {
	var revision []int64
	var facts []declared.Fact
	if err := db.Read(ctx, sqldb.Query(&revision, scan.One, feature.SQL(db).revision), declared.ReadAll(db, &facts)); err != nil {
		return nil, fmt.Errorf("read what the services have declared: %w", err)
	}
	return NewRecords(append(revision, 0)[0], facts), nil
}

// Write runs statements that change facts, and makes every program read them again. The new revision comes first, so that
// writers wait for each other there instead of deadlocking.
func Write(ctx context.Context, db sqldb.Tables, changes ...sqldb.Statement) error {
	revise := sqldb.Exec(feature.SQL(db).revise, named.Args{"revision": 1 + rand.Int64N(math.MaxInt32)})
	if err := db.Write(ctx, append([]sqldb.Statement{revise}, changes...)...); err != nil {
		return fmt.Errorf("record what the service declares: %w", err)
	}
	return nil
}
