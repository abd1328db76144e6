// Package command builds the command lines that problems, deliveries and pages advise.
//
// A line can be pasted into a shell, because each name in it is quoted. It begins with "bridge". An
// application can give its program another name, so package cli prints each line through Rename.
package command

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// Commands without a value.
const (
	Status         = "bridge status"
	WatchStatus    = "bridge status --watch"
	Processes      = "bridge processes"
	Running        = "bridge running"
	Receivers      = "bridge receivers"
	Schedules      = "bridge schedules"
	Batches        = "bridge batches"
	OpenBatches    = "bridge batches --open"
	Subscriptions  = "bridge subscriptions"
	Incoming       = "bridge incoming"
	FailedIncoming = "bridge incoming --failed"
	Run            = "bridge run"
	Worker         = "bridge worker"
	RelayAll       = "bridge relay --all-lanes"
	ShowByValue    = "bridge show --payload KEY=VALUE"
	ShowPayload    = "bridge show event ID --show-payload"
	ListStandbys   = psql + "'SELECT application_name, state, sync_state FROM pg_stat_replication'"
	ListSnapshots  = psql + "'SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xmin IS NOT NULL'"
	ListXA         = "XA RECOVER;"
)

// programName matches the program at the start of a text, of a quoted command or of a second command.
// escape.Shell keeps the names in a command from matching.
var programName = regexp.MustCompile("(^|`|&& )bridge ")

// Rename replaces "bridge" in the commands of a text by the name of a program.
func Rename(text, program string) string {
	return programName.ReplaceAllString(text, "${1}"+strings.ReplaceAll(escape.Shell(program), "$", "$$")+" ")
}

// All runs each command if the one before it has succeeded.
func All(commands ...string) string { return strings.Join(commands, " && ") }

func receiverFlag(key string) string {
	if queue := stored.AsynqQueue(key); queue != "" {
		return " --queue " + escape.Shell(queue)
	}
	return " --receiver " + escape.Shell(key)
}

// targetFlag is empty for deliveries without a key, because the flag refuses an empty value.
func targetFlag(target string) string {
	if target == "" {
		return ""
	}
	return " --target " + escape.Shell(target)
}

func sinceFlag(since time.Time) string { return " --since " + since.UTC().Format(time.RFC3339) }

// Start starts a process of a kind, which is relay or worker, for some lanes.
func Start(kind string, lanes ...string) string {
	return "bridge " + kind + " --lane " + escape.Shell(strings.Join(lanes, ","))
}

// List lists the deliveries of a receiver that have a status.
func List(status waybill.Status, receiver string) string {
	return "bridge list --status " + string(status) + receiverFlag(receiver)
}

// ListNewest lists the last few deliveries of a receiver.
func ListNewest(receiver string) string { return "bridge list --limit 5" + receiverFlag(receiver) }

// ListKey lists the deliveries of one key.
func ListKey(receiver, target string) string {
	return "bridge list" + receiverFlag(receiver) + targetFlag(target)
}

// ShowDelivery shows a delivery. The id can be a placeholder.
func ShowDelivery[T int64 | string](id T) string { return fmt.Sprint("bridge show delivery ", id) }

// ShowEvent shows an event. The id can be a placeholder.
func ShowEvent(id string) string { return "bridge show event " + id }

// Retry sends one failed delivery again.
func Retry(id int64) string { return fmt.Sprint("bridge retry ", id) }

// RetryAndWait sends one delivery again, and prints the answer.
func RetryAndWait(id int64) string { return fmt.Sprint("bridge retry --wait ", id) }

// RetrySettled is RetryAndWait for a delivery that has succeeded or was cancelled.
func RetrySettled(id int64, status waybill.Status) string {
	return fmt.Sprintf("bridge retry %d --status %s --wait", id, status)
}

// RetryCancelled undoes the cancel of a delivery.
func RetryCancelled(id int64) string { return fmt.Sprint("bridge retry --status cancelled ", id) }

// RetryFailed sends the failed deliveries of a receiver again.
func RetryFailed(receiver string) string { return "bridge retry" + receiverFlag(receiver) }

// RetryUnreceived is RetryFailed for the deliveries with a failure event that no receiver got.
func RetryUnreceived(receiver string) string {
	return RetryFailed(receiver) + " --error " + escape.Shell(stored.Unreceived)
}

// RetryNow ends the backoffs of a receiver.
func RetryNow(receiver string) string { return "bridge retry --now" + receiverFlag(receiver) }

// RetryKeyNow ends the backoffs of one key.
func RetryKeyNow(receiver, target string) string {
	return RetryNow(receiver) + targetFlag(target)
}

// RetryLost frees the runs of a receiver that killed workers still hold.
func RetryLost(receiver string) string { return "bridge retry --lost" + receiverFlag(receiver) }

// RetryEarly runs deliveries before they are due.
func RetryEarly(ids []int64) string {
	line := "bridge retry --early"
	for _, id := range ids {
		line += fmt.Sprint(" ", id)
	}
	return line
}

// RetryEarlySince runs the deliveries of a receiver now that are due at a time or later.
func RetryEarlySince(receiver string, since time.Time) string {
	return "bridge retry --early" + receiverFlag(receiver) + sinceFlag(since)
}

// Cancel cancels one pending delivery.
func Cancel(id int64) string { return fmt.Sprint("bridge cancel ", id) }

// Dismiss cancels one failed delivery.
func Dismiss(id int64) string { return fmt.Sprint("bridge cancel --status failed ", id) }

// DismissAll cancels the failed deliveries of a receiver.
func DismissAll(receiver string) string {
	return "bridge cancel --status failed" + receiverFlag(receiver)
}

// Replay creates the deliveries that a receiver has missed since a time.
func Replay(receiver string, since time.Time) string {
	return "bridge replay" + receiverFlag(receiver) + sinceFlag(since)
}

// DismissEvents ends a problem about the events that a receiver has missed.
func DismissEvents(kind, receiver string) string {
	return "bridge dismiss " + kind + receiverFlag(receiver)
}

// ReplayNamed creates the missing deliveries of the events with a name since a time.
func ReplayNamed(event string, since time.Time) string {
	return "bridge replay --all-receivers --event-name " + escape.Shell(event) + sinceFlag(since)
}

// DeleteIncoming deletes incoming rows.
func DeleteIncoming(ids []int64) string {
	return Incoming + " delete " + strings.Trim(fmt.Sprint(ids), "[]")
}

// DismissUnmatched ends the problem about the incoming rows with a name.
func DismissUnmatched(event string) string {
	return "bridge dismiss unmatched --event-name " + escape.Shell(event)
}

// ReplayEvent creates the delivery of an event for a receiver that the user fills in.
func ReplayEvent(id int64) string { return fmt.Sprint("bridge replay --receiver KEY ", id) }

// PauseWhileDown pauses a receiver whose destination is down.
func PauseWhileDown(receiver string) string {
	return "bridge pause --reason 'it is down'" + receiverFlag(receiver)
}

// Resume ends the pause of a receiver, or of the lane if receiver is empty.
func Resume(lane, receiver string) string {
	if receiver != "" {
		return "bridge resume" + receiverFlag(receiver)
	}
	return "bridge resume " + escape.Shell(lane)
}

// ResumeKey ends the pause of one key.
func ResumeKey(receiver, target string) string {
	return Resume("", receiver) + " --target " + escape.Shell(target)
}

// ResumeSchedule ends the pause of a schedule.
func ResumeSchedule(name string) string { return Schedules + " resume" + lastArgument(name) }

// RemoveSchedule forgets a schedule that no program declares.
func RemoveSchedule(name string) string { return Schedules + " remove" + lastArgument(name) }

// TryUnsubscribe says how many events the end of a subscription would drop.
func TryUnsubscribe(receiver string) string {
	return "bridge unsubscribe --dry-run" + lastArgument(receiver)
}

// Limits lists the limits of a receiver.
func Limits(receiver string) string { return "bridge limit" + lastArgument(receiver) }

// LimitEachKey sets the concurrency of each key of a receiver.
func LimitEachKey(receiver string, concurrency int) string {
	return fmt.Sprint("bridge limit --per-key --concurrency ", concurrency) + lastArgument(receiver)
}

// lastArgument names a receiver. It also works for a name that looks like a flag.
func lastArgument(name string) string {
	if stored.AsynqQueue(name) != "" {
		return receiverFlag(name)
	}
	if strings.HasPrefix(name, "-") {
		return " -- " + escape.Shell(name)
	}
	return " " + escape.Shell(name)
}

// SizeLane measures the queue lease that a running lane needs.
func SizeLane(lane string) string { return "bridge size --live --lane " + escape.Shell(lane) }

const psql = `psql "$WAYBILL_STORE" -c `

// PSQL runs a statement in the store's PostgreSQL.
func PSQL(statement string) string { return psql + escape.Shell(statement) }

// EndConnection ends the server process of PostgreSQL with a pid.
func EndConnection(pid string) string { return PSQL("SELECT pg_terminate_backend(" + pid + ")") }

// Kill is the SQL that ends a connection of MySQL. Its client accepts no URL, so this cannot be a command for a shell.
func Kill(connection string) string { return "KILL " + connection + ";" }

// RollbackPrepared ends a prepared transaction of PostgreSQL.
func RollbackPrepared(id string) string { return PSQL("ROLLBACK PREPARED " + literal(id)) }

// DropSlot deletes a replication slot of PostgreSQL.
func DropSlot(name string) string {
	return PSQL("SELECT pg_drop_replication_slot(" + literal(name) + ")")
}

func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// DeleteSchedule is the SQL that deletes the row of a schedule. It works in both stores.
func DeleteSchedule(table, name string) string {
	return fmt.Sprintf("DELETE FROM %s WHERE name = %s", table, literal(name))
}
