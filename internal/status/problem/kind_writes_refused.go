package problem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const WritesRefused Kind = "writes_refused"

var writesRefusedKind = definition{
	Kind:    WritesRefused,
	Meaning: "The database is read-only, is a standby or is full, or a relay or worker has lost a grant.",
	Effect:  StopsClaims,
	Remedy: always("Nothing is lost. Processes will resume automatically once they can write again. To watch for that:",
		command.WatchStatus),
	Links: showDeliveries,
}

// writesRefused explains the wait of the receivers that a refused process serves. A process that cannot write may have
// no heartbeat. So the errors of this process count too, and so does a read-only database. These explain every receiver.
func writesRefused(s *read.State, open []*read.Receiver) []Finding {
	const silentAfter = 20 * time.Second // before the processes count as lost
	var refused []string
	var isWriting bool // then the processes override the read-only setting
	reason, grants := s.Own.Refused, slices.Clone(s.Own.MissingGrants)
	for _, p := range s.Processes {
		isWriting = isWriting || s.Age(p.SeenAt) < silentAfter
		if text := s.Reports[p.ID].Refused; text != "" {
			refused, reason = append(refused, phrase.ProcessName(p.ID)), text
			grants = append(grants, s.Reports[p.ID].MissingGrants...)
		}
	}
	found := Finding{Kind: WritesRefused, Down: true}
	switch {
	case s.Database.Standby && s.Own.Refused != "":
		found.What = "the database is a standby, so it doesn't accept writes"
		found.Details = []string{"Connect to the primary. If the primary is gone, promote this server."}
	case s.Database.ReadOnly && (s.Own.Refused != "" || !isWriting):
		setting := "default_transaction_read_only"
		advice := "Check the free disk space before you turn it off, because providers turn it on when the disk is full."
		if s.Database.ReadOnlySetting != "" { // MySQL's replicas have it too, and not every user can recognize them
			setting, advice = s.Database.ReadOnlySetting, "If this server is a replica, connect to the primary instead. "+advice
		}
		found.What, found.Details = "the database is read-only, because "+setting+" is on", []string{advice}
	case reason != "":
		found.What = "the database is rejecting writes from " + cmp.Or(phrase.List(read.SortedSet(refused)), "this process")
		found.Details = []string{phrase.Brief(reason)}
		found.Down = s.Own.Refused != ""
		found.Remedy = Remedy{ // the usual one applies if there are no statements
			Advice:  "Nothing is lost. Processes will resume automatically once an administrator runs this SQL:",
			Command: strings.Join(read.SortedSet(grants), " "),
		}
	default:
		return nil
	}
	affected := read.Where(open, func(r *read.Receiver) bool {
		return found.Down || slices.ContainsFunc(s.Processes, func(p store.Process) bool {
			return slices.Contains(p.Lanes, r.Lane) && slices.Contains(refused, phrase.ProcessName(p.ID))
		})
	})
	since, deliveries, wait := wait(s, affected...)
	found.Explains, found.Since, found.Deliveries = read.KeysOf(affected), since, deliveries
	found.What += ": " + wait
	return []Finding{found}
}

// allWritesRefused hides a problem that would blame a process when the database is at fault.
func allWritesRefused(v Verdict, _ Finding) bool {
	return slices.ContainsFunc(v.Findings, func(f Finding) bool { return f.Kind == WritesRefused && f.Down })
}
