// Package console is what the commands and the dashboard share beyond package ops, so that they can't disagree. They only
// read flags or forms, and choose the words of the answer.
//
// [Prepare] and [Change.Apply] carry out an operator's action. Their rules are kept out of ops because they would change the
// results of programs, which pass exact filters. The other files read charts, the page of a receiver, the stages of a lane,
// and what a search can find. Errors for a wrong request are those of package input.
package console

import (
	"slices"

	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Report is a status together with what it was calculated from, so that a page's figures agree with it.
type Report struct {
	*ops.Report
	state *read.State
	store store.Store
}

// Of takes a result of ops.Status, or a copy of one.
func Of(report *ops.Report) Report {
	state, st := read.SourceOf(report)
	return Report{Report: report, state: state, store: st}
}

func (r Report) stateOf(receiver *ops.Receiver) *read.Receiver { return r.state.Receiver(receiver.Key) }

// ResumeCommand returns the command line that ends a pause.
func (r Report) ResumeCommand(pause store.Pause) string { return read.Resume(pause).String() }

// Buttons returns those of one of the report's problems.
func (r Report) Buttons(problem ops.Problem) []command.Button {
	return read.ButtonsOf(r.Report)[slices.Index(r.Problems, problem)]
}

// Recorded returns what its service has recorded about a receiver, or nil.
func (r Report) Recorded(receiver string) *owners.Receiver { return r.state.Owners.Receiver(receiver) }
