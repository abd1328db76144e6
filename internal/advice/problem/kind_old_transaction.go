package problem

import (
	"fmt"
	"regexp"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/phrase"
	"github.com/waybill-go/waybill/internal/advice/read"
)

const OldTransaction Kind = "old_transaction"

var oldTransactionKind = definition{
	Kind: OldTransaction,
	Meaning: "For 5 minutes, a transaction, a replica or a replication slot has been preventing the cleanup of dead " +
		"rows, which slows down the relays.",
	Reporters: []reporter{oldTransaction},
	Remedy:    always("end it in the program that has it, and watch the claims:", command.WatchStatus),
}

// serverProcess matches PostgreSQL's pid or MySQL's connection. It matches only the end, because the name of an
// application can be any text.
var serverProcess = regexp.MustCompile(`, (pid|connection) (\d+)$`)

// oldTransaction finds a transaction that makes claims slow, because the database has to
// keep every row that was deleted since it began.
func oldTransaction(s *read.State) []Finding {
	since := s.Database.OldestTransaction
	if !s.IsOlder(since, read.LateAfter) {
		return nil
	}
	found := Finding{
		Kind: OldTransaction, Since: since,
		What:    fmt.Sprintf("a transaction has been open since %s, which slows down all claims", s.Clock(since)),
		Details: []string{phrase.Brief(s.Database.Transaction)},
	}
	name, slows := s.Database.Transaction, fmt.Sprintf(" since %s, which slows down all claims", s.Clock(since))
	switch pid := serverProcess.FindStringSubmatch(name); {
	case s.Database.HeldBy == "prepared":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = Remedy{
			Advice:  "let its transaction manager end it; if its changes are not needed, roll it back:",
			Command: rollbackPrepared(name),
		}
	case s.Database.HeldBy == "replica":
		found.What = "a replica has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = Remedy{
			Advice:  "end its long query, or let it catch up; with the replica's URL, this lists its queries:",
			Command: command.PSQL("SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xmin IS NOT NULL"),
		}
	case s.Database.HeldBy == "slot":
		found.What = "an unused replication slot has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = Remedy{Advice: "start its replica; if that is gone:", Command: dropSlot(name)}
	case s.Database.HeldBy == "xa":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = Remedy{
			Advice:  "let its transaction manager end it; if its changes are not needed, use XA ROLLBACK; this SQL lists its id:",
			Command: "XA RECOVER;",
		}
	case pid != nil && pid[1] == "connection":
		found.Remedy = Remedy{Advice: "if it is not needed, end it with this SQL:", Command: kill(pid[2])}
	case pid != nil:
		found.Remedy = Remedy{Advice: "if it is not needed, end it:", Command: endConnection(pid[2])}
	}
	return []Finding{found}
}

// endConnection ends the server process of PostgreSQL with a pid.
func endConnection(pid string) string {
	return command.PSQL("SELECT pg_terminate_backend(" + pid + ")")
}

// kill is the SQL that ends a connection of MySQL. Its client accepts no URL, so this cannot be a command for a shell.
func kill(connection string) string { return "KILL " + connection + ";" }

// rollbackPrepared ends a prepared transaction of PostgreSQL.
func rollbackPrepared(id string) string {
	return command.PSQL("ROLLBACK PREPARED " + command.Literal(id))
}

// dropSlot deletes a replication slot of PostgreSQL.
func dropSlot(name string) string {
	return command.PSQL("SELECT pg_drop_replication_slot(" + command.Literal(name) + ")")
}
