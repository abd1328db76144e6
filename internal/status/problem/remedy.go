package problem

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/store"
)

// Remedy is the command that helps. If that changes deliveries or pauses, make it with [do], and the dashboard gets a
// button for exactly the same action.
type Remedy struct {
	Advice  string // whole sentences, the last of which leads to the command with a colon; can be empty
	Command string
	Steps   command.Steps   // what Command does, if it is an action
	Others  []command.Steps // further ways to end the problem
}

// advise returns a remedy that only shows something, or that the dashboard can't apply.
func advise(advice, line string) Remedy { return Remedy{Advice: advice, Command: line} }

func do(advice string, steps ...command.Action) Remedy {
	return Remedy{Advice: advice, Command: command.Steps(steps).String(), Steps: steps}
}

func (r Remedy) or(steps ...command.Action) Remedy {
	r.Others = append(r.Others, steps)
	return r
}

func always(advice, line string) func(Finding) Remedy {
	return func(Finding) Remedy { return advise(advice, line) }
}

// forReceiver advises a command for the first receiver of a finding.
func forReceiver(advice string, line func(receiver string) string) func(Finding) Remedy {
	return func(f Finding) Remedy { return advise(f.say(advice), line(f.Receivers[0])) }
}

func (f Finding) remedy() Remedy {
	if usual := f.Kind.definition().Remedy; f.Remedy.Command == "" && usual != nil {
		return usual(f)
	}
	return f.Remedy
}

// RetriesNow reports whether the remedy's command ends the wait of pending deliveries.
func (f Finding) RetriesNow() bool {
	return f.Kind != "" && slices.ContainsFunc(f.remedy().Steps, func(a command.Action) bool { return a.Now })
}

// listOf lists the deliveries of a receiver that have a status.
func listOf(status waybill.Status, receiver string) command.Action {
	return command.List(store.Filter{Status: status, Receiver: receiver})
}

// pause pauses a receiver, or one of its keys.
func pause(receiver, target, reason string) command.Action {
	return command.Action{Verb: command.ToPause, Filter: store.Filter{Receiver: receiver, Target: target}, Reason: reason}
}
