// Package problem finds the problems that a status reports, and says what to do about them.
//
// Each kind of problem has a file, kind_*.go, with what it reads from the store, how it is detected, its text, its remedy
// and its links. Kinds that a single check tells apart share a file. To add a kind:
//
//  1. Write its file. kind_batch_overdue.go is a short example that has every part.
//  2. Add it to the list in kinds.go, according to its urgency.
//  3. Add an incident that causes it to package internal/test/incidents, so that tests follow its advice.
//  4. Run go test ./internal/status/problem -update, which writes docs/operate/runbook.md.
//
// If you skip a step, this package's tests tell you which one.
//
// Most new problems are independent of all others, and name the functions that detect them in their definition. But if a
// function explains why a receiver's deliveries are waiting, it competes with the other explanations, so it goes into
// the ordered list [explainers] instead. The last of those uses [isOverdue], which looks only at outcomes, so late work
// is reported even if nothing knows its cause.
package problem

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

// Kind names a problem. Kinds are in JSON and in the labels of metrics, so they never change.
type Kind string

// definition describes one kind. Only Kind and Meaning are required.
type definition struct {
	Kind      Kind
	Meaning   string                      // when a status reports it; for the docs
	Reads     read.Reading                // what it needs from the store in addition to read.State
	Reporters []reporter                  // detect it, unless only explainers do
	Unless    func(Verdict, Finding) bool // hides a finding that follows from a cause that an explainer has found
	Effect    Effect
	Remedy    func(Finding) Remedy           // for the findings that don't have their own
	Links     func(Finding) []command.Button // to the dashboard's pages that show more
	// RetriesFailed is set if its remedy can retry failed deliveries. The text then names their failure events.
	RetriesFailed bool
}

// reporter detects a problem that is independent of all others. It doesn't use the store or change the state.
type reporter func(s *read.State) []Finding

// Effect is what a problem means for the state of the receivers that it explains.
type Effect int

const (
	// KeepsState leaves the state to the receiver's forecast and pauses.
	KeepsState Effect = iota
	// NamesState shows the kind as the state, in place of a forecast.
	NamesState
	// StopsClaims is NamesState for a problem during which no relay applies limits. The status then omits the
	// limit that the last claim has found, because deliveries no longer wait for it.
	StopsClaims
)

// Finding is one occurrence of a problem.
type Finding struct {
	Kind       Kind
	Receivers  []string // can be empty
	Lane       string   // empty if it concerns several
	Since      time.Time
	Deliveries int64  // how many wait or failed because of it
	Delivery   int64  // the one that holds up a single key or route
	Batch      int64  // the one that is blocked
	Target     string // the key that is paused
	Event      string // the name that no receiver matches

	HasFired    bool // some of the receiver's failures have fired a failure event
	Unavailable bool // the deliveries continue by themselves when their destination is back

	Explains []string // the receivers whose work waits because of it
	Down     bool     // nothing succeeds, and the cause is not in single deliveries
	Stalled  bool     // the present rates do not say when the receiver will be done

	What    string   // the first line of its text, a headline in lower case
	Details []string // quoted errors, or whole sentences; empty ones are left out
	Remedy  Remedy   // only if the cause needs another remedy than that of its kind
	// Otherwise is a sentence about a special case, without its full stop. It comes before the remedy.
	Otherwise string
}

// Receiver returns the receiver, or "" unless the problem concerns exactly one.
func (f Finding) Receiver() string {
	if len(f.Receivers) == 1 {
		return f.Receivers[0]
	}
	return ""
}

func (f Finding) say(text string) string { return phrase.For(f.Receivers...).Say(text) }

// Describe returns what is wrong, and the command that helps. advise is applied to the parts that have commands.
func (f Finding) Describe(advise func(string) string) (text, command string) {
	remedy := f.remedy()
	if f.Otherwise != "" { // only the last line may have commands, because the others quote errors
		remedy.Advice = f.Otherwise + ". Otherwise, " + strings.ToLower(remedy.Advice[:1]) + remedy.Advice[1:]
	}
	lines := slices.Concat([]string{f.What}, f.Details, []string{advise(remedy.Advice)})
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	return strings.Join(lines, "\n"), advise(remedy.Command)
}

// Rank is lower for a more urgent kind.
func (k Kind) Rank() int {
	return slices.IndexFunc(kinds, func(d *definition) bool { return d.Kind == k })
}

// Effect returns KeepsState for the empty kind, which a receiver without a problem has.
func (k Kind) Effect() Effect {
	if k == "" {
		return KeepsState
	}
	return k.definition().Effect
}

func (k Kind) definition() *definition { return kinds[k.Rank()] }
