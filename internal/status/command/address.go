package command

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/waybill-go/waybill/internal/text/escape"
)

// Names are the commands that use a store. A sentence can begin with a receiver that is called "bridge", so the program's
// name alone doesn't make a command.
var Names = strings.Fields(`batches cancel dismiss erase errors fire hand-over incoming lanes leftovers limit list migrate pause
	processes prune receivers relay remove replay resume retention retry run running schedules show size status
	subscriptions ui unsubscribe worker`)

// commandStart matches a command at the start of a text, after a backtick or after another command. escape.Shell keeps
// the names in a command from matching.
var commandStart = regexp.MustCompile("(^|`|&& )bridge (--namespace \\S+ )?(" + strings.Join(Names, "|") + ")($|[ `])")

func rewrite(text string, start func(namespaceFlag, name string) string) string {
	return commandStart.ReplaceAllStringFunc(text, func(found string) string {
		part := commandStart.FindStringSubmatch(found)
		return part[1] + start(part[2], part[3]) + part[4]
	})
}

// In adds the namespace to each command in a text that doesn't have one yet. That includes the default namespace, because
// advice gets pasted into other shells, where WAYBILL_NAMESPACE can name another installation with the same ids.
func In(namespace, text string) string {
	return rewrite(text, func(flag, name string) string {
		return "bridge " + cmp.Or(flag, "--namespace "+escape.Shell(namespace)+" ") + name
	})
}

// Rename replaces "bridge" in the commands of a text by a program with its global flags, which are already quoted. paths has
// the commands that the program offers under another name.
func Rename(text, program string, paths map[string]string) string {
	return rewrite(text, func(flag, name string) string { return program + " " + flag + cmp.Or(paths[name], name) })
}
