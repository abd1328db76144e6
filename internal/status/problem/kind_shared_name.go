package problem

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const SharedName Kind = "shared_name"

var sharedNameKind = definition{
	Kind:    SharedName,
	Meaning: "Two services have a subscriber with the same name, so one of them is missing events.",
	Remedy: always("Give each subscriber its own name (don't use Rename for this), then replay the missed events. "+
		"To list the processes:",
		command.Processes),
}

// sharedNames finds the subscribers that two services declare. It reports one pair of relays for each.
func sharedNames(s *read.State, _ []*read.Receiver) (found []Finding) {
	for _, shared := range heartbeat.SharedNames(s.Processes, s.At) {
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Receiver() == shared.Receiver }) {
			continue
		}
		keys := []string{shared.Receiver}
		describe := func(p store.Process) string {
			return fmt.Sprintf("%s subscribes it to %s in %s",
				phrase.ProcessName(p.ID), phrase.List(p.Queue.Subscribers[shared.Receiver]), s.ListLanes(p.Lanes...))
		}
		found = append(found, Finding{
			Kind: SharedName, Receivers: keys, Explains: keys, Since: shared.Since,
			What:    "two services have a subscriber named " + shared.Receiver + ", so one of them is missing events",
			Details: []string{describe(shared.Relays[0]) + "; " + describe(shared.Relays[1])},
		})
	}
	return found
}
