package problem

import (
	"cmp"
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const PoolFull Kind = "pool_full"

var poolFullKind = definition{
	Kind: PoolFull,
	Meaning: "A process keeps having to wait for a connection from its PostgreSQL pool. On MySQL, the server is refusing new " +
		"connections, or `OnTx` receivers are short of them.",
	Reporters: []reporter{fullPools, fullServer},
	Remedy: always("Nothing is lost. Raise pool_max_conns (and your pooler's pool size), or find out what is holding the connections. "+
		"Then check that the problem clears:",
		command.WatchStatus),
}

// fullPools is reported alongside other causes, because most deliveries continue on the spare connection.
func fullPools(s *read.State) []Finding {
	var pools []string
	for id, report := range s.Reports {
		if report.FullPool > 0 {
			pools = append(pools, fmt.Sprintf("%s (pool_max_conns=%d)", phrase.ProcessName(id), report.FullPool))
		}
	}
	if len(pools) == 0 {
		return nil
	}
	return []Finding{{
		Kind:    PoolFull,
		What:    "the connection pool is exhausted in " + phrase.List(read.SortedSet(pools)),
		Details: []string{"Deliveries are sharing one spare connection, and receivers that use the pool have to wait."},
	}}
}

// fullServer finds the limits of MySQL's connections. A process that gets no connection has no heartbeat, so a server
// that is full now counts too.
func fullServer(s *read.State) []Finding {
	var refused []string
	reason := s.Own.ConnectionLimit
	for _, p := range s.Processes {
		if text := s.Reports[p.ID].ConnectionLimit; text != "" {
			refused, reason = append(refused, phrase.ProcessName(p.ID)), text
		}
	}
	found := Finding{Kind: PoolFull, Remedy: Remedy{
		Advice:  "Processes will reconnect automatically once connections are free. To watch for that:",
		Command: command.WatchStatus,
	}}
	switch {
	case reason != "":
		found.What = "the database is refusing new connections from " +
			cmp.Or(phrase.List(read.SortedSet(refused)), "this process")
		found.Details = []string{phrase.Brief(reason)}
	case s.Database.FullAt > 0:
		found.What = fmt.Sprintf("all %d of the database's connections are in use", s.Database.FullAt)
		found.Details = []string{"Raise max_connections, or run fewer processes."}
	default:
		return nil
	}
	return []Finding{found}
}

// shortOfConnections finds the OnTx receivers that fall behind because the MySQL store limits their connections.
func shortOfConnections(s *read.State, open []*read.Receiver) []Finding {
	waiting := read.Where(open, func(r *read.Receiver) bool {
		return s.IsShortOfConnections(r.Key) && s.Owes(r, read.GraceTime) && !willBeDone(r) && !r.IsLimited() &&
			(r.Retrying == 0 || s.WaitsFor(r, read.GraceTime))
	})
	if len(waiting) == 0 {
		return nil
	}
	keys := read.KeysOf(waiting)
	since, deliveries, _ := waitSinceDue(s, waiting...)
	return []Finding{{
		Kind: PoolFull, Receivers: keys, Explains: keys, Since: since, Deliveries: max(1, deliveries),
		What:    fmt.Sprintf("runs of %s are waiting for connections", phrase.Receivers(keys)),
		Details: []string{"The store has reached its MaxConns, or is leaving the server's last connections to your application."},
		Remedy: Remedy{
			Advice: "More slots won't help. Raise or remove MaxConns or --max-conns. If you haven't set it, raise the " +
				"server's max_connections or max_user_connections. Then check that the problem clears:",
			Command: command.WatchStatus,
		},
	}}
}

// connectionHints explains a wait for connections that isn't a problem, because it is short or its backlog will soon be done.
func (v Verdict) connectionHints(s *read.State) (hints []string) {
	for _, r := range s.Receivers {
		if s.IsShortOfConnections(r.Key) && r.Running+r.Waiting > 0 && v.Causes[r.Key].Kind != PoolFull {
			hints = append(hints, "runs of "+r.Name+" are waiting for MySQL connections, although they count as running; raise "+
				"MaxConns or --max-conns, or if you haven't set it, the server's max_connections or max_user_connections")
		}
	}
	return hints
}
