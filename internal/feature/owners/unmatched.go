package owners

import (
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// These facts keep Fire from marking events: see package unmatched.
const (
	// AllowedKind has a name or pattern from waybill.Registry.AllowUnmatched, with "@" and the service. The value is empty
	// once no running process declares it.
	AllowedKind declared.Kind = "allow_unmatched"
	// DismissedKind has a name or pattern that an operator has dismissed for good, in all services.
	DismissedKind declared.Kind = "dismissed_always"
	// oldNameKind has a name, with "@" and the service, that only receivers for "*" have taken since its first day.
	oldNameKind declared.Kind = "old_name"
)

// AllowsUnmatched reports whether an event doesn't need a receiver. Any service can say that of a row from SQL.
func (r *Records) AllowsUnmatched(event, service string) bool {
	return slices.ContainsFunc(r.allowed, func(fact declared.Fact) bool {
		pattern := fact.Name
		if fact.Kind == AllowedKind {
			pattern, _ = stored.ServiceIn(pattern)
		}
		return (pattern == event || stored.Matches(pattern, event)) && (service == "" || fact.Service == "" || r.Same(fact.Service, service))
	})
}

// OldName returns the fact that IsOldName reads.
func OldName(event, service string) declared.Fact {
	return declared.Fact{Kind: oldNameKind, Name: event + "@" + service, Service: service}
}

// IsOldName reports whether a receiver for "*" is enough for an event, because its name isn't new any more.
func (r *Records) IsOldName(event, service string) bool {
	_, found := r.Fact(oldNameKind, OldName(event, service).Name)
	return found
}
