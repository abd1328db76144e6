package problem

import (
	"fmt"
	"strings"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Polling Kind = "polling"

var pollingKind = definition{
	Kind:      Polling,
	Meaning:   "A relay isn't getting notifications, for some reason other than a connection pooler.",
	Reporters: []reporter{polling},
	Remedy:    always("Nothing is lost. Fix the cause to get rid of the delay. To list the relays:", command.Processes),
}

// polling finds relays that should get notifications and do not. Behind a pooler in
// transaction mode none arrive, which is the choice of an operator.
func polling(s *read.State) []Finding {
	lanes, reason := lanesWith(s, func(relay store.Process) string {
		behindPooler := strings.Contains(relay.Queue.Polling, store.ErrNoNotifications.Error())
		if s.Age(relay.StartedAt) < read.GraceTime || behindPooler {
			return ""
		}
		return relay.Queue.Polling
	})
	if len(lanes) == 0 {
		return nil
	}
	return []Finding{{
		Kind: Polling, Lane: single(lanes),
		What: fmt.Sprintf("the relays of %s aren't getting database notifications, so deliveries start up to a second late",
			s.ListLanes(lanes...)),
		Details: []string{reason},
	}}
}
