package command

import (
	"cmp"
	"regexp"
	"strings"
)

// Names are the commands that use a store. A sentence can begin with a receiver that is called "bridge", so the program's
// name alone doesn't make a command.
var Names = strings.Fields(`batches cancel dismiss erase errors fire hand-over incoming lanes leftovers limit list make-staging
	migrate pause processes prune receivers relay remove replay resume retention retry run running schedules show size
	status subscriptions ui unsubscribe worker`)

// commandStart matches a command at the start of a text, after a backtick or after another command. escape.Shell keeps
// the names in a command from matching.
var commandStart = regexp.MustCompile("(^|`|&& )bridge (--namespace \\S+(?: --fingerprint \\w+)? )?(" +
	strings.Join(Names, "|") + ")($|[ `])")

// Address is what a command needs in order to work wherever it is pasted. The zero value changes nothing.
type Address struct {
	Program string            // replaces "bridge", and is already quoted
	Paths   map[string]string // of the commands that the program offers under another name
	Store   string            // the flags with the namespace and the fingerprint, from package identity
}

// Apply addresses each command in a text. One that already names its store keeps it.
func (a Address) Apply(text string) string {
	return commandStart.ReplaceAllStringFunc(text, func(found string) string {
		part := commandStart.FindStringSubmatch(found)
		before, store, name, after := part[1], part[2], part[3], part[4]
		if store == "" && a.Store != "" {
			store = a.Store + " "
		}
		return before + cmp.Or(a.Program, "bridge") + " " + store + cmp.Or(a.Paths[name], name) + after
	})
}
