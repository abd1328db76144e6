package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
)

// The kinds of problems.
const (
	NoStandby          Kind = "no_standby"
	RowSecurity        Kind = "row_security"
	QueueDown          Kind = "queue_down"
	NoRelay            Kind = "no_relay"
	NoWorker           Kind = "no_worker"
	Crashing           Kind = "crashing"
	Undeclared         Kind = "undeclared"
	OldRelay           Kind = "old_relay"
	FlowIgnored        Kind = "flow_ignored"
	Failing            Kind = "failing"
	SlotsHeld          Kind = "slots_held"
	Throttled          Kind = "throttled"
	Late               Kind = "late"
	Clock              Kind = "clock"
	Blocked            Kind = "blocked"
	Limited            Kind = "limited"
	Fallback           Kind = "fallback"
	Failed             Kind = "failed"
	ScheduleFailing    Kind = "schedule_failing"
	Missed             Kind = "missed"
	Quiet              Kind = "quiet"
	LeaseTooShort      Kind = "lease_too_short"
	Paused             Kind = "paused"
	DifferentReceivers Kind = "different_receivers"
	ForeignMessages    Kind = "foreign_messages"
	Polling            Kind = "polling"
	OldTransaction     Kind = "old_transaction"
)

// table has a row for each kind. Its order is the severity: a status lists the most urgent problem first.
// All kinds have the same effect on the exit status: `bridge status --check` ends with 3.
var table = []Row{{
	Kind:    NoStandby,
	Meaning: "Commits wait for a synchronous standby of PostgreSQL that does not answer.",
	Effect:  StopsClaims,
	Remedy: always("nothing is lost: start the standby, or change the setting; this lists the connected ones:",
		command.ListStandbys),
	Buttons: showDeliveries,
}, {
	Kind:    RowSecurity,
	Meaning: "Row-level security can hide rows from a role that delivers or reads.",
	Effect:  KeepsState,
	Remedy:  dependsOnCause,
	Buttons: noButtons,
}, {
	Kind:    QueueDown,
	Meaning: "Relays cannot use the queue.",
	Effect:  StopsClaims,
	Remedy:  always("nothing is lost: repair the queue, and watch them go out:", command.WatchStatus),
	Buttons: showDeliveries,
}, {
	Kind:    NoRelay,
	Meaning: "Deliveries wait for 30 seconds, and no relay serves their lane.",
	Effect:  NamesState,
	Remedy:  dependsOnCause,
	Buttons: showDeliveries,
}, {
	Kind:    NoWorker,
	Meaning: "Deliveries wait for 30 seconds, and no worker serves their lane.",
	Effect:  NamesState,
	Remedy:  dependsOnCause,
	Buttons: showDeliveries,
}, {
	Kind:    Crashing,
	Meaning: "At least three workers in 5 minutes have ended soon after their start.",
	Effect:  KeepsState,
	Remedy:  always("go back to the release before, or give them more memory; this lists them:", command.Processes),
	Buttons: failingButtons,
}, {
	Kind:    Undeclared,
	Meaning: "Deliveries wait for 2 minutes, and no process declares their receiver.",
	Effect:  NamesState,
	Remedy:  always("deploy the release or the receivers file that declares it; this lists them:", command.Processes),
	Buttons: showDeliveries,
}, {
	Kind:    OldRelay,
	Meaning: "A relay of an older release serves a lane with order, limits or turns.",
	Effect:  StopsClaims,
	Remedy:  always("upgrade it; this lists the versions:", command.Processes),
	Buttons: showDeliveries,
}, {
	Kind:    FlowIgnored,
	Meaning: "This program declares order or limits, and the running relays do not.",
	Effect:  KeepsState,
	Remedy:  always("deploy the same declaration in the programs with relays; this lists them:", command.Processes),
	Buttons: noButtons,
}, {
	Kind:    Failing,
	Meaning: "Most attempts have failed for 2 minutes, or those of one delivery for 10 minutes.",
	Effect:  KeepsState,
	Remedy:  dependsOnCause,
	Buttons: failingButtons,
}, {
	Kind:    SlotsHeld,
	Meaning: "A receiver holds the slots of others for 2 minutes.",
	Effect:  NamesState,
	Remedy:  always("workers keep a slot free for other receivers; this shows its runs:", command.Running),
	Buttons: showDeliveries,
}, {
	Kind:    Throttled,
	Meaning: "A destination asks to wait, and deliveries wait for 5 minutes.",
	Effect:  NamesState,
	Remedy:  dependsOnCause,
	Buttons: showDeliveries,
}, {
	Kind: Late,
	Meaning: "Deliveries wait for 5 minutes, and will for half an hour more. Or they wait for 2 minutes in a queue " +
		"that has lost them. Or they make no progress for 10 minutes for any other reason.",
	Effect:  KeepsState,
	Remedy:  dependsOnCause,
	Buttons: showDeliveries,
}, {
	Kind:    Clock,
	Meaning: "Deliveries or schedules wait, because the database's clock was set back.",
	Effect:  KeepsState,
	Remedy:  dependsOnCause,
	Buttons: noButtons,
}, {
	Kind:    Blocked,
	Meaning: "Deliveries of an ordered key wait behind a failed one.",
	Effect:  KeepsState,
	Remedy:  unblock,
	Buttons: blockedButtons,
}, {
	Kind:    Limited,
	Meaning: "Deliveries wait for a limit for 5 minutes, and their backlog grows.",
	Effect:  KeepsState,
	Remedy:  forReceiver("more workers do not help; this shows the limits, and its flags change them:", command.Limits),
	Buttons: showLimits,
}, {
	Kind:    Fallback,
	Meaning: "The first queue does not work, so relays use the other one.",
	Effect:  KeepsState,
	Remedy: always("deliveries go on: repair the queue's server, and relays return to it by themselves:",
		command.WatchStatus),
	Buttons: noButtons,
}, {
	Kind:    Failed,
	Meaning: "Deliveries have failed for good in the last day.",
	Effect:  KeepsState,
	Remedy:  forReceiver("when the cause is removed, run them again:", command.RetryFailed),
	Buttons: failedButtons,
}, {
	Kind: ScheduleFailing,
	Meaning: "Relays fail to start a schedule, or fail to fire it for 30 seconds. Or no relay fires it for " +
		"2 minutes. Or its event has no receiver.",
	Effect:  KeepsState,
	Remedy:  always("remove the cause, and the latest time fires within about a minute:", command.Schedules),
	Buttons: noButtons,
}, {
	Kind:    Missed,
	Meaning: "Recent events have no delivery for a declared receiver.",
	Effect:  KeepsState,
	Remedy:  replayMissed,
	Buttons: replayButton,
}, {
	Kind:    Quiet,
	Meaning: "No delivery came for an hour, unlike in this hour of the last 3 days and of a week ago.",
	Effect:  KeepsState,
	Remedy:  forReceiver("check that the program still fires its events; these are the last ones:", command.ListNewest),
	Buttons: noButtons,
}, {
	Kind:    LeaseTooShort,
	Meaning: "A tenth of the messages come after their lease has expired.",
	Effect:  KeepsState,
	Remedy: forLane("they are sent twice, which wastes the time of workers; this measures the lease that the lane needs:",
		command.SizeLane),
	Buttons: sizingButton,
}, {
	Kind:    Paused,
	Meaning: "Deliveries wait because of a pause that began more than a day ago.",
	Effect:  KeepsState,
	Remedy:  dependsOnCause,
	Buttons: resumeButton,
}, {
	Kind:    DifferentReceivers,
	Meaning: "Processes declare different receivers for 10 minutes.",
	Effect:  KeepsState,
	Remedy:  always("deploy the same release and receivers file everywhere; this lists them:", command.Processes),
	Buttons: noButtons,
}, {
	Kind:    ForeignMessages,
	Meaning: "Messages of another program wait in a lane's queue.",
	Effect:  KeepsState,
	Remedy:  always("declare the lane with its own queue, and then check:", command.WatchStatus),
	Buttons: noButtons,
}, {
	Kind:    Polling,
	Meaning: "A relay gets no notifications, and a pooler is not the reason.",
	Effect:  KeepsState,
	Remedy:  always("", command.Processes),
	Buttons: noButtons,
}, {
	Kind:    OldTransaction,
	Meaning: "A transaction that is open for 5 minutes slows down claims.",
	Effect:  KeepsState,
	Remedy:  always("end it in the program that has it, and watch the claims:", command.WatchStatus),
	Buttons: noButtons,
}}

// dependsOnCause is for a kind without a usual remedy. Each finding of it has its own.
func dependsOnCause(f Finding) Remedy { return f.Remedy }

func always(advice, line string) func(Finding) Remedy {
	return func(Finding) Remedy { return Remedy{advice, line} }
}

// forReceiver advises a command for the first receiver of a finding.
func forReceiver(advice string, line func(receiver string) string) func(Finding) Remedy {
	return func(f Finding) Remedy { return Remedy{advice, line(f.Receivers[0])} }
}

func forLane(advice string, line func(lane string) string) func(Finding) Remedy {
	return func(f Finding) Remedy { return Remedy{advice, line(f.Lane)} }
}

func unblock(f Finding) Remedy {
	if f.Delivery != 0 {
		const advice = "skip it with `%s`, or remove the cause and run it again:"
		return Remedy{fmt.Sprintf(advice, command.Dismiss(f.Delivery)), command.Retry(f.Delivery)}
	}
	const advice = "skip the failed deliveries with `%s`, or remove the cause and run them again:"
	return Remedy{fmt.Sprintf(advice, command.DismissAll(f.Receiver())), command.RetryFailed(f.Receiver())}
}

func replayMissed(f Finding) Remedy {
	const advice = "the program that fired them does not declare every receiver: " +
		"deploy it with all, and then create the deliveries:"
	var replays []string
	for _, receiver := range f.Receivers {
		replays = append(replays, command.Replay(receiver, f.Since))
	}
	return Remedy{advice, command.All(replays...)}
}
