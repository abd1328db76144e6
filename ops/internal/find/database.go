package find

import (
	"fmt"
	"regexp"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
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

// serverProcess matches only the end, because the name of an application can be any text.
var serverProcess = regexp.MustCompile(`, pid (\d+)$`)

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
	if pid := serverProcess.FindStringSubmatch(s.Database.Transaction); pid != nil {
		found.Remedy = problem.Remedy{Advice: "if it is not needed, end it:", Command: command.EndConnection(pid[1])}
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
