// Package problem has the table of the problems that a status can report. Package ops finds them, and the
// commands and the dashboard show them.
//
// To add a kind of problem:
//
//  1. Add its constant and its row to table.go.
//  2. Write the function that finds it in package ops/internal/find, and add that to a list in find.go.
//  3. Run go test ./internal/advice/problem -update, which writes docs/operate/problems.md.
//
// The tests of package cli then ask for an incident that causes the problem, in package internal/test/incidents.
package problem

import (
	"slices"
	"strings"
	"time"
)

// Kind names a problem. Kinds are in JSON and in the labels of metrics, so they never change.
type Kind string

// Row describes one kind.
type Row struct {
	Kind    Kind
	Meaning string // when a status reports it; for the docs
	Effect  Effect
	Remedy  func(Finding) Remedy   // for the commands, unless the finding has its own
	Buttons func(Finding) []Button // for the dashboard, the most useful first
}

// Effect is what a problem means for the state of the receivers that it explains.
type Effect int

const (
	// KeepsState leaves the state to the receiver's forecast and pauses.
	KeepsState Effect = iota + 1
	// NamesState shows the kind as the state, in place of a forecast.
	NamesState
	// StopsClaims is NamesState for a problem during which no relay applies limits. The status then omits the
	// limit that the last claim has found, because deliveries no longer wait for it.
	StopsClaims
)

// Remedy is the command that helps.
type Remedy struct {
	Advice  string // the sentence that leads to the command; can be empty
	Command string
}

// Finding is one problem that package ops has found.
type Finding struct {
	Kind       Kind
	Receivers  []string // can be empty
	Lane       string   // empty if it concerns several
	Since      time.Time
	Deliveries int64  // how many wait or failed because of it
	Delivery   int64  // the failed one, if only one key is blocked
	Target     string // the key that is paused
	Event      string // the name that no receiver matches
	RetryNow   bool   // the command ends the wait of pending deliveries

	Explains []string // the receivers whose work waits because of it
	Down     bool     // nothing succeeds, and the cause is not in single deliveries
	Stalled  bool     // the present rates do not say when the receiver will be done

	What    string   // the first line of its text
	Details []string // further lines; empty ones are left out
	Remedy  Remedy   // only if the cause needs another remedy than that of the table
	// Otherwise is a command for a special case, with its sentence. It comes before the remedy.
	Otherwise string
}

// Receiver returns the receiver, or "" unless the problem concerns exactly one.
func (f Finding) Receiver() string {
	if len(f.Receivers) == 1 {
		return f.Receivers[0]
	}
	return ""
}

// Describe returns what is wrong, and the command that helps.
func (f Finding) Describe() (text, command string) {
	remedy := f.Remedy
	if remedy.Command == "" {
		remedy = f.Kind.row().Remedy(f)
	}
	if f.Otherwise != "" { // only the last line may have commands, because the others quote errors
		remedy.Advice = f.Otherwise + "; otherwise " + remedy.Advice
	}
	lines := slices.Concat([]string{f.What}, f.Details, []string{remedy.Advice})
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	return strings.Join(lines, "\n"), remedy.Command
}

// Buttons returns the buttons of the dashboard.
func (f Finding) Buttons() []Button { return f.Kind.row().Buttons(f) }

// Kinds returns all kinds, the most urgent first.
func Kinds() []Kind {
	kinds := make([]Kind, len(table))
	for i, row := range table {
		kinds[i] = row.Kind
	}
	return kinds
}

// Rank is lower for a more urgent kind.
func (k Kind) Rank() int {
	return slices.IndexFunc(table, func(row Row) bool { return row.Kind == k })
}

// Effect returns KeepsState for the empty kind, which a receiver without a problem has.
func (k Kind) Effect() Effect {
	if k == "" {
		return KeepsState
	}
	return k.row().Effect
}

func (k Kind) row() Row { return table[k.Rank()] }
