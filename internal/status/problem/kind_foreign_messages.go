package problem

import (
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const ForeignMessages Kind = "foreign_messages"

var foreignMessagesKind = definition{
	Kind:      ForeignMessages,
	Meaning:   "A lane's queue contains messages from another program or another store.",
	Reporters: []reporter{foreignMessages, foreignRelays},
	Remedy:    always("Give the lane a queue of its own, then check that the problem clears:", command.WatchStatus),
}

// foreignMessages finds lanes that share their queue. The other program's workers can take
// their messages.
func foreignMessages(s *read.State) (found []Finding) {
	for _, lane := range s.Lanes {
		if depth := s.Queues[lane.Name].Depth; lane.Foreign || (depth != nil && depth.Foreign) {
			found = append(found, Finding{
				Kind: ForeignMessages, Lane: lane.Name,
				What: fmt.Sprintf("the queue of lane %s contains another program's messages, which Waybill's workers leave alone",
					lane.Name),
			})
		}
	}
	return found
}

// foreignRelays finds other stores that use the same queues. The workers of each drop the messages of the other.
func foreignRelays(s *read.State) []Finding {
	var relays []string
	own := "its own --namespace or its own queue server"
	for _, p := range s.Processes {
		found := s.Reports[p.ID].ForeignRelays
		relays = append(relays, found...)
		if len(found) > 0 && slices.ContainsFunc(p.Lanes, func(lane string) bool { return s.AsynqQueueOf(lane) != "" }) {
			own = "its own Asynq queues or its own Redis database" // a namespace does not name the queues of an Outbox
		}
	}
	if len(relays) == 0 {
		return nil
	}
	return []Finding{{
		Kind:    ForeignMessages,
		What:    "another Waybill database is using the same queue, which delays the deliveries of both",
		Details: []string{"Its messages come from the relay " + phrase.Brief(strings.Join(read.SortedSet(relays), ", "))},
		Remedy: Remedy{
			Advice:  "Nothing is lost. Give each installation " + own + ", then check that the problem clears:",
			Command: command.WatchStatus,
		},
	}}
}
