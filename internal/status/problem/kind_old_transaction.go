package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const OldTransaction Kind = "old_transaction"

var oldTransactionKind = definition{
	Kind: OldTransaction,
	Meaning: "For 5 minutes, a transaction, a replica or a replication slot has been preventing the cleanup of dead " +
		"rows, which slows down the relays.",
	Reporters: []reporter{oldTransaction},
	Remedy: always("End the transaction in the program that opened it, then check that the problem clears:",
		command.WatchStatus),
}

// oldTransaction finds a transaction that makes claims slow, because the database has to
// keep every row that was deleted since it began.
func oldTransaction(s *read.State) []Finding {
	since := s.Database.OldestTransaction
	if !s.IsOlder(since, read.LateAfter) {
		return nil
	}
	found := Finding{
		Kind: OldTransaction, Since: since,
		What:    fmt.Sprintf("a transaction has been open since %s, which slows down every relay", s.Clock(since)),
		Details: []string{phrase.Brief(s.Database.Transaction)},
	}
	name, slows := s.Database.Transaction, fmt.Sprintf(" since %s, which slows down every relay", s.Clock(since))
	switch {
	case s.Database.HeldBy == "prepared":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = Remedy{
			Advice:  "Let its transaction manager finish it. If you don't need its changes, roll it back:",
			Command: command.PSQL("ROLLBACK PREPARED " + command.Literal(name)),
		}
	case s.Database.HeldBy == "replica":
		found.What = "a replica has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = Remedy{
			Advice:  "End the replica's long query, or let it catch up. To list its queries, run this with the replica's URL:",
			Command: command.PSQL("SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xmin IS NOT NULL"),
		}
	case s.Database.HeldBy == "slot":
		found.What = "an unused replication slot has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = Remedy{
			Advice:  "Start the replica that uses this slot. If that replica is gone for good, drop the slot:",
			Command: command.PSQL("SELECT pg_drop_replication_slot(" + command.Literal(name) + ")"),
		}
	case s.Database.HeldBy == "xa":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = Remedy{
			Advice: "Let its transaction manager finish it. If you don't need its changes, use XA ROLLBACK. " +
				"This SQL shows its id:",
			Command: "XA RECOVER;",
		}
	case s.Database.Connection != 0:
		found.Remedy = Remedy{ // MySQL's client doesn't accept a URL, so this can't be a command for a shell
			Advice:  "If you don't need the transaction, end it with this SQL:",
			Command: fmt.Sprintf("KILL %d;", s.Database.Connection),
		}
	case s.Database.PID != 0:
		found.Remedy = Remedy{
			Advice:  "If you don't need the transaction, end it:",
			Command: command.PSQL(fmt.Sprintf("SELECT pg_terminate_backend(%d)", s.Database.PID)),
		}
	}
	return []Finding{found}
}
