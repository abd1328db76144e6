package problem

import (
	"cmp"
	"slices"

	"github.com/waybill-go/waybill/internal/status/read"
)

// Verdict is the result of Find. The state is OK if it has no findings.
type Verdict struct {
	Findings []Finding // most urgent first
	// Causes has the finding that explains why the work of a receiver waits, by its key.
	Causes map[string]Finding
}

// Readings returns the facts that the problems need, for [read.StateOf].
func Readings() (all []read.Reading) {
	for _, kind := range kinds {
		if kind.Reads != nil {
			all = append(all, kind.Reads)
		}
	}
	return all
}

// Find judges a state, which must have been read with [Readings].
func Find(s *read.State) Verdict {
	v := Verdict{Causes: map[string]Finding{}}
	for _, explain := range explainers {
		open := read.Where(s.Receivers, func(r *read.Receiver) bool { return v.Causes[r.Key].Kind == "" })
		for _, found := range slices.DeleteFunc(explain(s, open), v.repeats) {
			v.Findings = append(v.Findings, found)
			for _, key := range found.Explains {
				v.Causes[key] = found
			}
		}
	}
	for _, kind := range kinds {
		for _, report := range kind.Reporters {
			v.Findings = append(v.Findings, slices.DeleteFunc(report(s), v.repeats)...)
		}
	}
	for i, found := range v.Findings {
		if found.Kind == Failing && found.Delivery != 0 { // it doesn't advise a retry
			continue
		}
		if warning := alreadyFired(s, found); warning != "" && found.Kind.definition().RetriesFailed {
			v.Findings[i].Details = append(slices.Clip(found.Details), warning)
		}
	}
	slices.SortStableFunc(v.Findings, func(a, b Finding) int {
		return cmp.Or(a.Kind.Rank()-b.Kind.Rank(), cmp.Compare(b.Deliveries, a.Deliveries))
	})
	return v
}

// Hints returns the suggestions that don't affect whether the state is OK.
func (v Verdict) Hints(s *read.State) []string {
	return slices.Concat(v.connectionHints(s), expiryHints(s), inboxHints(s))
}

// repeats reports whether a finding only says again what a cause says.
func (v Verdict) repeats(found Finding) bool {
	unless := found.Kind.definition().Unless
	return unless != nil && unless(v, found)
}

func (v Verdict) has(kind Kind) bool {
	return slices.ContainsFunc(v.Findings, func(f Finding) bool { return f.Kind == kind })
}

// about makes a finding the problem of one receiver.
func about(r *read.Receiver, found Finding) Finding {
	found.Receivers, found.Lane = []string{r.Key}, r.Lane
	return found
}

// causeOf is about for the finding of an explainer.
func causeOf(r *read.Receiver, found Finding) Finding {
	found.Explains = []string{r.Key}
	return about(r, found)
}

// single returns the only name, or "".
func single(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return ""
}
