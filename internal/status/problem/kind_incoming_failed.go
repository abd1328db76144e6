package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

const IncomingFailed Kind = "incoming_failed"

var incomingFailedKind = definition{
	Kind:      IncomingFailed,
	Meaning:   "Some rows that were inserted with SQL can't be fired.",
	Reporters: []reporter{failedIncoming},
	Remedy: always("Relays retry these rows every minute. Fix the cause, or delete the rows. To list them:",
		"bridge incoming --failed"),
	Links: failedIncomingButtons,
}

func failedIncoming(s *read.State) []Finding {
	rows := s.Incoming
	if rows.Failed == 0 {
		return nil
	}
	return []Finding{{
		Kind: IncomingFailed, Since: rows.FailedSince, Deliveries: rows.Failed,
		What: fmt.Sprintf("%s can't be fired; the oldest has been failing since %s",
			words.Count(rows.Failed, "incoming row", "incoming rows"), s.Clock(rows.FailedSince)),
		Details: []string{phrase.Brief(rows.Error)},
	}}
}

func failedIncomingButtons(Finding) []command.Button {
	return append(linkTo("Show the rows", "incoming?failed=true"), linkTo("Retry them now", "retry_incoming")...)
}
