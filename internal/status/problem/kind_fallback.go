package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Fallback Kind = "fallback"

var fallbackKind = definition{
	Kind:      Fallback,
	Meaning:   "The main queue isn't working, so relays are using the fallback queue.",
	Reporters: []reporter{fallback},
	Remedy: always("Deliveries are still going out. Fix the main queue's server, and the relays will switch back "+
		"automatically. To watch for that:",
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
		What:    fmt.Sprintf("the main queue is down or slow, so the fallback queue is in use for %s", s.ListLanes(lanes...)),
		Details: []string{reason},
	}}
}
