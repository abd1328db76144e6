package bridge_test

import "time"

// A knownFailure is a promise that Waybill doesn't keep yet. Cases are regular expressions for whole names, such as
// "OnMany,rate/failing". In the comparison with On, a name only has the other option, as in "rate/failing".
type knownFailure struct {
	reason  string
	promise pairPromise
	// always has the cases that fail whatever the jitter. If one of them passes, the test fails until you remove it.
	always string
	// sometimes has cases with the same fault that may pass by luck. They can't stay once always is empty.
	sometimes string
	// isLuck marks a fault that depends on the order of goroutines. No case has it in every run, so it doesn't need always.
	isLuck bool

	// So that the fault can't get worse unnoticed, only this many stragglers may miss the limit by more than atMost.
	stragglers int
	atMost     time.Duration
}

// A quick call makes OnMany forget the size that fits into the timeout, so this program's backlog never shrinks.
const snoozedGroups = "events return from a snooze in large groups, and each group times out again"

// knownFailures never add up: only the first one that matches a case applies.
var knownFailures = []knownFailure{{
	reason:  snoozedGroups,
	promise: afterwards, always: "OnMany,snooze/stop", sometimes: "OnMany,snooze/.*",
	atMost: forever,
}, {
	reason:  snoozedGroups,
	promise: during, always: "OnMany,snooze/(hanging|crashing)", sometimes: "OnMany,snooze/(failing|false-outage)",
	atMost: time.Minute, stragglers: pairSlots,
}, {
	reason:  "small repeated calls, the events that are tried alone, and calls that time out use up a tight quota",
	promise: throughput, sometimes: "OnMany,.*/rate-limit", isLuck: true,
	atMost: 45 * time.Second,
}, {
	reason:  "a key of OnMany stands still for each call that hangs, until the bad event is alone",
	promise: during, always: "OnMany,(rate|concurrency|expiry|once|subscriber|quarantine)/hanging", sometimes: "OnMany,(keys|shared)/hanging",
	atMost: 48 * time.Second,
}, {
	reason:  "the oldest events expire while a key of OnMany waits for its calls to stop crashing",
	promise: during, always: "OnMany,expiry/crashing",
	atMost: 36 * time.Second, stragglers: 50,
}, {
	reason:  "a key of OnMany stands still for each call that crashes, until the bad event is alone",
	promise: during, always: "OnMany,(rate|concurrency|once|subscriber)/crashing", sometimes: "OnMany,(keys|quarantine|shared)/crashing",
	atMost: 36 * time.Second, stragglers: pairSlots,
}, {
	reason:  "while a call of OnMany hangs or crashes, On would use its other slots",
	promise: noWorse, always: "plain/crashing", sometimes: ".*/(hanging|crashing)",
	atMost: 36 * time.Second,
}, {
	reason:  "the calls that isolate a bad event use up a low rate",
	promise: during, always: "OnMany,rate/failing", sometimes: "OnMany,shared/failing",
	atMost: 24 * time.Second,
}, {
	reason:  "the calls that isolate an event that returns Unavailable take long, especially with a low rate",
	promise: during, always: "OnMany,rate/false-outage", sometimes: "OnMany,.*/false-outage",
	atMost: time.Minute,
}, {
	reason:  "runs that die twice with a crashing one wait for their leases, and so do their ordered keys",
	promise: during, sometimes: "order,keys/crashing", isLuck: true,
	atMost: 81 * time.Second, stragglers: pairSlots,
}, {
	reason:  "runs that die twice with a crashing one wait for their leases",
	promise: during, sometimes: ".*/crashing", isLuck: true,
	stragglers: pairSlots,
}, {
	reason:  "if its events also snooze, OnMany needs longer to get past bad ones",
	promise: noWorse, sometimes: "snooze/(failing|false-outage)", isLuck: true,
	atMost: 20 * time.Second,
}, {
	reason:  "with a single attempt, the first refusal fails an event for good, which blocks its ordered key",
	promise: throughput, always: "order,once/rate-limit",
	atMost: 46 * time.Second,
}}
