package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/read"
	"github.com/waybill-go/waybill/store"
)

const Fallback Kind = "fallback"

var fallbackKind = definition{
	Kind:      Fallback,
	Meaning:   "The main queue isn't working, so relays are using the fallback queue.",
	Reporters: []reporter{fallback},
	Remedy: always("deliveries continue: repair the queue's server, and relays return to it by themselves:",
		command.WatchStatus),
}

// fallback finds lanes with messages that go to the fallback queue, if that works.
func fallback(s *read.State) []Finding {
	lanes, reason := lanesWith(s, func(relay store.Process) string {
		if relay.Queue.Down != "" {
			return ""
		}
		return relay.Queue.Fallback
	})
	if len(lanes) == 0 {
		return nil
	}
	return []Finding{{
		Kind: Fallback, Lane: single(lanes),
		What:    fmt.Sprintf("the first queue is down or slow, so messages of %s go to the fallback", s.ListLanes(lanes...)),
		Details: []string{reason},
	}}
}
