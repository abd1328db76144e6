package find

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// noStandby explains the wait of every receiver, because no take or outcome can commit.
func noStandby(s *read.State, open []*read.Receiver) []problem.Finding {
	setting := s.Database.MissingStandby
	if setting == "" {
		return nil
	}
	since, deliveries, wait := wait(s, open...)
	return []problem.Finding{{
		Kind: problem.NoStandby, Explains: read.KeysOf(open), Since: since, Deliveries: deliveries,
		What:    "commits wait for a synchronous standby that does not answer: " + wait,
		Details: []string{phrase.Brief(fmt.Sprintf("synchronous_standby_names = '%s'", setting))},
	}}
}

// writesRefused explains the wait of the receivers that a refused process serves. A process that cannot write may have
// no heartbeat. So the errors of this process count too, and so does a read-only database. These explain every receiver.
func writesRefused(s *read.State, open []*read.Receiver) []problem.Finding {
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
	found := problem.Finding{Kind: problem.WritesRefused, Down: true}
	switch {
	case s.Database.Standby && s.Own.Refused != "":
		found.What = "the server is a standby, and accepts no writes"
		found.Details = []string{"connect to the primary; if that is lost, promote this server"}
	case s.Database.ReadOnly && (s.Own.Refused != "" || !isWriting):
		setting, advice := "default_transaction_read_only", "check the free space before you turn it off: providers set it for a full disk"
		if s.Database.ReadOnlySetting != "" { // MySQL's replicas have it too, and not every user can recognize them
			setting, advice = s.Database.ReadOnlySetting, "if the server is a replica, connect to the primary; otherwise "+advice
		}
		found.What, found.Details = "the database accepts no writes, because "+setting+" is on", []string{advice}
	case reason != "":
		found.What = "the database refuses the writes of " + cmp.Or(phrase.List(read.SortedSet(refused)), "this process")
		found.Details = []string{phrase.Brief(reason)}
		found.Down = s.Own.Refused != ""
		found.Remedy = problem.Remedy{ // the usual one applies if there are no statements
			Advice:  "nothing is lost, and processes continue by themselves after an administrator runs this SQL:",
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
	return []problem.Finding{found}
}

// rowSecurity explains no wait, because a policy may pass all rows.
func rowSecurity(s *read.State) []problem.Finding {
	if s.Database.RowSecurity == "" {
		return nil
	}
	return []problem.Finding{{
		Kind:    problem.RowSecurity,
		What:    phrase.Brief(s.Database.RowSecurity),
		Details: []string{"hidden deliveries do not run, and can be missing from this status"},
		Remedy: problem.Remedy{
			Advice:  "nothing is lost: as the owner of the tables, let these roles see all rows:",
			Command: command.PSQL(s.Database.RowSecurityFix),
		},
	}}
}

// fullPools is reported alongside other causes, because most deliveries continue on the spare connection.
func fullPools(s *read.State) []problem.Finding {
	var pools []string
	for id, report := range s.Reports {
		if report.FullPool > 0 {
			pools = append(pools, fmt.Sprintf("%s (pool_max_conns=%d)", phrase.ProcessName(id), report.FullPool))
		}
	}
	if len(pools) == 0 {
		return nil
	}
	return []problem.Finding{{
		Kind:    problem.PoolFull,
		What:    "all connections of the pool stay in use in " + phrase.List(read.SortedSet(pools)),
		Details: []string{"deliveries share one spare connection, and receivers that need the pool wait for it"},
	}}
}

// fullServer finds the limits of MySQL's connections. A process that gets no connection has no heartbeat, so a server
// that is full now counts too.
func fullServer(s *read.State) []problem.Finding {
	var refused []string
	reason := s.Own.ConnectionLimit
	for _, p := range s.Processes {
		if text := s.Reports[p.ID].ConnectionLimit; text != "" {
			refused, reason = append(refused, phrase.ProcessName(p.ID)), text
		}
	}
	found := problem.Finding{Kind: problem.PoolFull, Remedy: problem.Remedy{
		Advice: "processes connect by themselves when there is room; then check:", Command: command.WatchStatus,
	}}
	switch {
	case reason != "":
		found.What = "the database refuses new connections of " + cmp.Or(phrase.List(read.SortedSet(refused)), "this process")
		found.Details = []string{phrase.Brief(reason)}
	case s.Database.FullAt > 0:
		found.What = fmt.Sprintf("all %d connections of the database are in use", s.Database.FullAt)
		found.Details = []string{"raise max_connections, or run fewer processes"}
	default:
		return nil
	}
	return []problem.Finding{found}
}

// serverProcess matches PostgreSQL's pid or MySQL's connection. It matches only the end, because the name of an
// application can be any text.
var serverProcess = regexp.MustCompile(`, (pid|connection) (\d+)$`)

// oldTransaction finds a transaction that makes claims slow, because the database has to
// keep every row that was deleted since it began.
func oldTransaction(s *read.State) []problem.Finding {
	since := s.Database.OldestTransaction
	if !s.IsOlder(since, read.LateAfter) {
		return nil
	}
	found := problem.Finding{
		Kind: problem.OldTransaction, Since: since,
		What:    fmt.Sprintf("a transaction has been open since %s, which slows down all claims", s.Clock(since)),
		Details: []string{phrase.Brief(s.Database.Transaction)},
	}
	name, slows := s.Database.Transaction, fmt.Sprintf(" since %s, which slows down all claims", s.Clock(since))
	switch pid := serverProcess.FindStringSubmatch(name); {
	case s.Database.HeldBy == "prepared":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = problem.Remedy{
			Advice:  "let its transaction manager end it; if its changes are not needed, roll it back:",
			Command: command.RollbackPrepared(name),
		}
	case s.Database.HeldBy == "replica":
		found.What = "a replica has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = problem.Remedy{
			Advice:  "end its long query, or let it catch up; with the replica's URL, this lists its queries:",
			Command: command.ListSnapshots,
		}
	case s.Database.HeldBy == "slot":
		found.What = "an unused replication slot has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = problem.Remedy{Advice: "start its replica; if that is gone:", Command: command.DropSlot(name)}
	case s.Database.HeldBy == "xa":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = problem.Remedy{
			Advice:  "let its transaction manager end it; if its changes are not needed, use XA ROLLBACK; this SQL lists its id:",
			Command: command.ListXA,
		}
	case pid != nil && pid[1] == "connection":
		found.Remedy = problem.Remedy{Advice: "if it is not needed, end it with this SQL:", Command: command.Kill(pid[2])}
	case pid != nil:
		found.Remedy = problem.Remedy{Advice: "if it is not needed, end it:", Command: command.EndConnection(pid[2])}
	}
	return []problem.Finding{found}
}

// idsShown limits the deliveries in a recommended command.
const idsShown = 20

// firedAhead finds deliveries that wait because the database's clock was set back. Waybill cannot see whether the
// earlier or the later time was wrong. So it changes none of the stored times, and the status names them.
func firedAhead(s *read.State) (found []problem.Finding) {
	for _, r := range s.Receivers {
		ids, first := r.FiredAhead.IDs, r.FiredAhead.First
		if len(ids) == 0 {
			continue
		}
		remedy := problem.Remedy{
			Advice:  "if the clock is right now, run all deliveries that are due from then on:",
			Command: command.RetryEarlySince(r.Key, first),
		}
		if r.FiredAhead.Scheduled {
			remedy.Advice = "if the clock is right now, run these, and check the status again:"
			remedy.Command = command.RetryEarly(ids[:min(len(ids), idsShown)])
		}
		found = append(found, about(r, problem.Finding{
			Kind: problem.Clock, Deliveries: int64(len(ids)),
			What:    fmt.Sprintf("deliveries to %s were fired at %s, and wait until then", r.Name, s.Clock(first)),
			Details: []string{"that is in the future, because the database's clock was set back"},
			Remedy:  remedy,
		}))
	}
	return found
}
