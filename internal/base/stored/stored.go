// Package stored has the values that mean more than their columns say.
//
// Several features don't have a column of their own, and use special values in other columns. Databases hold these
// values, so none of them may ever change, and the test has each as a literal. Give new state a column instead.
//
//	column                  value                                  meaning
//	batch.options           BatchFence among its "ordered"         nothing; it is skipped when the row is read
//	delivery.available_at   between the years 5000 and 7283        the row is held, and this is its Key
//	delivery.last_error     StoppedError                           a worker's stop has interrupted its last run
//	delivery.last_error     begins with aside.ErrWaiting's text    it waits for a release that can run it
//	delivery.last_error     contains NeedsRoom                     later messages of its route are waiting for it
//	delivery.receiver       begins with PlaceholderPrefix          the row is a placeholder for a subscriber
//	delivery.receiver       another name with "waybill."           the receiver of an outbox
//	delivery.receiver       ends with "@" and a service            see OfService
//	event.dedupe_key        "waybill:", a key, "@" and a service   see DedupeKeyOf
//	event.dedupe_key        "asynq:" and 44 digits                 a TaskLabel, which finds a task or a ResumeRequest
//	event.dedupe_key        the same, beginning with 9999          an OrderedLabel, which finds a task too
//	event.headers           DeleteHeader                           when a prune deletes the whole event
//	event.headers           AsynqHeader                            the options of an Asynq task
//	event.headers           ExpirationHeader                       how long a delivery may wait for its first attempt
//	event.headers           ScheduleHeader                         the schedule that has fired it
//	event.keep_seconds      1, with DeleteHeader                   KeepAtOnce
//	event.name              begins with "waybill."                 an event of Waybill itself
//	event.suppressed        Deleting                               a prune has deleted a part of the history
//	flow_key.receiver       NewestEventReceiver                    the row has a key's newest event
//	history.answer          ArchivedAnswer                         an operator has archived the task
//	history.answer          ReplacedAnswer                         a newer delivery has replaced this one
//	history.answer          DeletedAnswer                          an operator has deleted the task
//	history.error           contains Unreceived                    no receiver got the delivery's failure event
//	history.error           begins with Expired                    the delivery has expired
//	incoming.retry_at       not before due_at, without an error    the row is waiting, and hasn't failed
//	pause.receiver          begins with InboxReaderPrefix          no replica of an Inbox reads its queue
//	pause.lane              a CommandKind                          a schedule is paused, or is to run now
//	process.digest          see heartbeat.Digest                   the declarations of a process
//	subscription.receiver   DeclarationsRow                        its revision is that of table declaration
//
// The package imports no other package of Waybill, because the root package needs it.
package stored

import (
	"fmt"
	"strings"
	"time"
)

// These are parts of the error of a message that a RabbitMQ queue has rejected.
const (
	QueueRefused = "RabbitMQ refused the message: the queue is full or not available"
	NeedsRoom    = ": check that it has room for "
)

// ScheduleHeader has the name of the schedule that has fired an event, so that operators can list its runs. Stores don't
// return it, because a receiver that copies its headers to another event would make that look like a run.
const ScheduleHeader = "waybill:schedule"

// These values mark an event for a prune.
const (
	// DeleteHeader has the event's waybill.Deletion. Stores do not return it.
	DeleteHeader = "waybill:delete"
	// KeepAtOnce is the Keep of an event that is deleted without a delay. It is not 0, because only
	// events with a Keep are in the index of the prune.
	KeepAtOnce = time.Second
	// Deleting makes replays skip an event, because they cannot see any more what ran.
	Deleting = "a prune is deleting the event"
)

// These are the names of Waybill's own events. An outbox has the same name for their receiver.
const (
	// OwnPrefix begins all of them. Receivers of "*" do not get such events.
	OwnPrefix = "waybill."
	// ActionEvent records what an operator has done.
	ActionEvent = OwnPrefix + "action"
	// RabbitMQOutbox is the name of recorded RabbitMQ messages.
	RabbitMQOutbox = OwnPrefix + "rabbitmq"
)

// RabbitMQLane is the lane of the RabbitMQ Outbox. In release 0.15.0, all services but the first write RabbitMQLaneApart
// into their heartbeats instead. The stores read that as RabbitMQLane, or two processes would publish during a deploy.
const RabbitMQLane, RabbitMQLaneApart = "rabbitmq", "rabbitmq@apart"

// Operators recognize a recorded RabbitMQ message by these headers of its event. An empty value has no header.
const (
	ExchangeHeader    = "exchange"
	RoutingKeyHeader  = "key"
	MessageTypeHeader = "type"
	MessageIDHeader   = "message_id" // without it, the message's id is the idempotency key of its delivery
)

// StoppedError is the only trace of a run that its worker's stop has interrupted, because the history doesn't get it.
const StoppedError = "its worker stopped, and the run didn't finish within --drain"

// EndedTxError is the failure of an OnTx run that a retry could repeat.
const EndedTxError = "the receiver has ended its own transaction, so its writes may be saved: " +
	"remove its commit, rollback or DDL statement, return the error of each statement, and check before you retry"

// Forever is the Timeout and the GiveUpAfter of an Asynq Outbox's receiver, so that a task's own options are the
// only limits. It is part of the digest of a process.
const Forever = 100 * 365 * 24 * time.Hour

// AsynqOutbox returns the name of the recorded tasks of an Asynq queue.
func AsynqOutbox(queue string) string { return OwnPrefix + "asynq." + queue }

// AsynqQueue is the inverse of AsynqOutbox. It returns "" for any other name.
func AsynqQueue(name string) string {
	if queue, ok := strings.CutPrefix(name, AsynqOutbox("")); ok {
		return queue
	}
	return ""
}

// ShownName returns what people read for the key of a receiver: "queue bulk" for AsynqOutbox("bulk"), or else the key.
func ShownName(key string) string {
	if queue := AsynqQueue(key); queue != "" {
		return "queue " + queue
	}
	return key
}

// AsynqHeader is the header of an event that has the options of its task as JSON, with "id" and "type".
const AsynqHeader = "waybill-asynq"

// OfOutbox reports whether a receiver belongs to an outbox. Only the programs that use the outbox declare it.
func OfOutbox(receiver string) bool {
	return strings.HasPrefix(receiver, OwnPrefix) && !strings.HasPrefix(receiver, PlaceholderPrefix)
}

const (
	// ArchivedAnswer is the answer of a delivery that the Asynq Inspector has archived.
	ArchivedAnswer = "archived"
	// DeletedAnswer is the answer of a delivery that is cancelled, because an operator has deleted its task.
	DeletedAnswer = "deleted"
)

// AnswerMayQuote is the condition for a row of the history whose answer is deleted with the payload. It spares the answers
// that Waybill reads, and those of ordinary successes, so that most rows aren't rewritten.
const AnswerMayQuote = `answer NOT IN ('', '200 OK', '201 Created', '202 Accepted', '204 No Content', 'exit status 0', '` +
	ArchivedAnswer + `', '` + DeletedAnswer + `') AND answer NOT LIKE '` + replacedPrefix + `%'`

// Unreceived is in the error of a failed delivery, before the reason. Operators can search for it. It only stands for
// the fact where history.failure_unreceived is null, as in rows from before that column was added.
const Unreceived = "no receiver got the failure event"

// Expired begins the error of an expired delivery. It only stands for the fact where history.has_expired is null,
// as in rows from before that column was added.
const Expired = "expired: it did not succeed within "

// ResumeRequest returns the id in the TaskLabel of an ActionEvent that asks the relays of a lane to end one
// pause of their queue in Redis.
func ResumeRequest(lane string, pausedSince time.Time) string {
	return fmt.Sprintf("%sresume %s %d", OwnPrefix, lane, pausedSince.Unix())
}

// BatchFence isn't the name of a receiver, although stored batches of releases up to 0.14.0 can list it as one.
const BatchFence = "that it runs Waybill 0.9.0 or later"

// PausedByRiver is the author of a pause that River's tools have set.
const PausedByRiver = "River"
