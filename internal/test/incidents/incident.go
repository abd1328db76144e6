// Package incidents produces each kind of problem, with each of its causes, in a real store. The tests of package
// cli then follow the advice: one runs the commands, and one presses the buttons of the dashboard.
//
// No test waits for minutes. An incident sets the store's clock back, writes its rows, and then returns to the
// present. Its relay and its worker are only rows in table process, because real ones would repair too much.
// Shop.Work does their job with the store's own claims, so pauses, backoffs, order and limits apply.
package incidents

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/problem"
)

// Incident is one cause of a problem.
type Incident struct {
	Kind  problem.Kind // empty if only commands other than status give advice
	Cause string
	// Advice has all commands that status advises for the problem, and all that each From prints.
	Advice []Advice
	// Leaves is a less urgent problem that may stay after a remedy.
	Leaves problem.Kind

	setups    []Setup // defaults to all
	flow      *waybill.Flow
	subscribe bool
	ownServer string // the only kind of database that can have the problem; begin moves the shop there
	begin     func(s *Shop)
	// repair is what the advice asks for outside of Waybill, such as the start of a queue's server.
	repair func(s *Shop)
}

// Advice is a command that Waybill prints, and its effect.
type Advice struct {
	// From is the command that prints it, and defaults to status. RECEIVER stands for the receiver.
	From    string
	Command string // the beginning of the line, after "bridge "
	// Edit is what the text asks the reader to replace in the command, and by what.
	Edit [2]string
	// ForTasks means that it is only printed for the queue of an Asynq Outbox.
	ForTasks bool
	// NotForTasks means that it is never printed for one.
	NotForTasks bool

	// Shows is a part of the output of a command that changes nothing. NAME stands for the receiver or the queue.
	// Other commands must end the problem.
	Shows    string
	Delivers int           // how many deliveries succeed because of the command
	Then     func(s *Shop) // checks another effect, or lets time pass; can be nil
}

// Setup has the names of a shop.
type Setup struct {
	Title    string
	Name     string // of the receiver, or of the Asynq queue
	Key      string // of the flow
	Schedule string
	Plain    bool // the names need no quotes
	outbox   bool
}

// awkward needs quotes in a shell and escapes in HTML, in a URL and in SQL. It also looks like a flag.
const awkward = `-ann's $crm "a&b" <i>#?/ü`

var (
	odd       = Setup{Title: "awkward", Name: awkward, Key: awkward + "key", Schedule: awkward + "job"}
	oddOutbox = Setup{Title: "awkward outbox", Name: awkward, Key: awkward + "key", outbox: true}
	// These names are also those of lanes.
	plain       = Setup{Title: "plain", Name: "mail", Key: "acme", Schedule: "nightly", Plain: true}
	plainOutbox = Setup{Title: "plain outbox", Name: "default", Key: "acme", Plain: true, outbox: true}

	ordinary = []Setup{odd, plain}
	outboxes = []Setup{oddOutbox, plainOutbox}
	nameless = []Setup{odd} // for problems that name no receiver
)

// Setups returns the shops in which the incident can happen, the most difficult first.
func (i Incident) Setups() []Setup {
	if i.setups == nil {
		return slices.Concat(ordinary, outboxes)
	}
	return i.setups
}

// AdviceFor returns the commands that are printed in a shop with that setup.
func (i Incident) AdviceFor(setup Setup) []Advice {
	return slices.DeleteFunc(slices.Clone(i.Advice), func(a Advice) bool {
		return (a.ForTasks && !setup.outbox) || (a.NotForTasks && setup.outbox)
	})
}

// Title is the name of a subtest.
func (i Incident) Title() string {
	if i.Kind == "" {
		return i.Cause
	}
	return string(i.Kind) + " " + i.Cause
}

var all []Incident

// register adds a file's incidents to All. It only has a result so that it can be called outside of a function.
func register(incidents []Incident) bool {
	all = append(all, incidents...)
	return true
}

// All returns all incidents.
func All() []Incident { return slices.Clone(all) }

// Frequent values of Advice.From.
const (
	byStatus   = ""
	showFirst  = "show delivery 1"
	showSecond = "show delivery 2"
)
