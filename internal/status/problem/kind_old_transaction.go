package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const OldTransaction Kind = "old_transaction"

var oldTransactionKind = definition{
	Kind: OldTransaction,
	Meaning: "A transaction, a replica or a replication slot is preventing the cleanup of dead rows, which slows down the " +
		"relays. Or an idle transaction is blocking a key that it has fired.",
	Reporters: []reporter{idleTransaction, oldTransaction},
	Remedy: always("End the transaction in the program that opened it, then check that the problem clears:",
		command.WatchStatus),
}

// oldTransaction finds a transaction that makes claims slow, because the database has to
// keep every row that was deleted since it began.
func oldTransaction(s *read.State) []Finding {
	since := s.Database.OldestTransaction
	isReported := !s.Database.Idle.Since.IsZero() && s.Database.Idle.Holder == s.Database.Holder
	if !s.IsOlder(since, read.LateAfter) || isReported {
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
			Advice:  "Let its transaction manager finish it. If you don't need its changes, roll it back with this SQL:",
			Command: "ROLLBACK PREPARED " + command.Literal(name) + ";",
		}
	case s.Database.HeldBy == "replica":
		found.What = "a replica has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = Remedy{
			Advice:  "End the replica's long query, or let it catch up. To list its queries, run this SQL on the replica:",
			Command: "SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xmin IS NOT NULL;",
		}
	case s.Database.HeldBy == "slot":
		found.What = "an unused replication slot has kept PostgreSQL from removing dead rows" + slows
		found.Remedy = Remedy{
			Advice:  "Start the replica that uses this slot. If that replica is gone for good, drop the slot with this SQL:",
			Command: "SELECT pg_drop_replication_slot(" + command.Literal(name) + ")" + s.OnlyHere() + ";",
		}
	case s.Database.HeldBy == "xa":
		found.What = "a prepared transaction has been open" + slows
		found.Remedy = Remedy{
			Advice: "Let its transaction manager finish it. If you don't need its changes, use XA ROLLBACK. " +
				"This SQL shows its id:",
			Command: "XA RECOVER;",
		}
	default:
		found.Remedy = endTransaction(s, s.Database.Holder, "")
	}
	return []Finding{found}
}

// idleTransaction finds a transaction that blocks Fire, usually because its machine was lost before the commit.
func idleTransaction(s *read.State) []Finding {
	idle := s.Database.Idle
	if idle.Since.IsZero() {
		return nil
	}
	setting := "idle_in_transaction_session_timeout"
	if idle.Connection != 0 {
		setting = "wait_timeout"
	}
	return []Finding{{
		Kind: OldTransaction, Since: idle.Since,
		What: fmt.Sprintf("a transaction has been idle since %s, and blocks every Fire or Enqueue with the same key or task id",
			s.Clock(idle.Since)),
		Details: []string{phrase.Brief(idle.Who)},
		Remedy:  endTransaction(s, idle.Holder, "Set "+setting+" for your application, so that the server ends such transactions. "),
	}}
}

// endTransaction returns no remedy if the session is unknown.
func endTransaction(s *read.State, of store.Holder, firstAdvice string) Remedy {
	advice := firstAdvice + "If you don't need the transaction, end it with this SQL:"
	switch {
	case of.Connection != 0:
		return Remedy{Advice: advice, Command: fmt.Sprintf("KILL %d;", of.Connection)}
	case of.PID != 0:
		return Remedy{Advice: advice, Command: fmt.Sprintf("SELECT pg_terminate_backend(%d)%s;", of.PID, s.OnlyHere())}
	}
	return Remedy{}
}
