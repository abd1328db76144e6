package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const NoStandby Kind = "no_standby"

var noStandbyKind = definition{
	Kind:    NoStandby,
	Meaning: "PostgreSQL isn't confirming commits, because a synchronous standby isn't responding.",
	Effect:  StopsClaims,
	Remedy: always("Nothing is lost. Start the standby, or change that setting. This SQL lists the connected standbys:",
		"SELECT application_name, state, sync_state FROM pg_stat_replication;"),
	Links: showDeliveries,
}

// noStandby explains the wait of every receiver, because no take or outcome can commit.
func noStandby(s *read.State, open []*read.Receiver) []Finding {
	setting := s.Database.MissingStandby
	if setting == "" {
		return nil
	}
	since, deliveries, wait := wait(s, open...)
	return []Finding{{
		Kind: NoStandby, Explains: read.KeysOf(open), Since: since, Deliveries: deliveries,
		What:    "commits are blocked by a synchronous standby that isn't responding: " + wait,
		Details: []string{phrase.Brief(fmt.Sprintf("synchronous_standby_names = '%s'", setting))},
	}}
}
