//go:build system || soak

package behaviour

const (
	release10 = "74301cee" // 0.10.0
	release12 = "96a121b1" // 0.12.0
	release13 = "e5e51f8f" // 0.13.0
)

// releases are the commits that the soak compares the checkout with, newest first. CI only uses the first one. After a
// release, put its commit here. When you remove one, remove its entries below too.
var releases = []string{release13, release12}

// intended lists where the checkout behaves differently on purpose. Any other difference fails the test, and the
// failure prints an entry that you can paste here. Users will notice these changes, so describe them in CHANGELOG.md too.
var intended = []intention{{
	release: release12, scenarios: eachStore + "/mixed-lanes/idle-order",
	reason: "a lane that fetches ahead leaves the other lanes their part of the slots, as it did in 0.11.0",
	differences: []difference{
		{"the other lane got its part", "false", "true"},
	},
}, {
	release: release13, scenarios: "outbox/each-result/new-server", reason: deferInTasks, differences: deferredTask,
}, {
	release: release12, scenarios: "outbox/each-result/new-server", reason: deferInTasks, differences: deferredTask,
}, {
	release: release13, scenarios: "outbox/each-result/one-attempt", reason: deferInTasks, differences: deferredLastAttempt,
}, {
	release: release12, scenarios: "outbox/each-result/one-attempt", reason: deferInTasks, differences: deferredLastAttempt,
}}

const deferInTasks = "Defer no longer uses up a retry of an Asynq task"

var deferredTask = []difference{
	{"attempts of deferred", "2", "1"},
	{
		"history of deferred",
		`retry(attempts 1, as "", answer "to deferred", error "deferred for 1s"), ` +
			`succeeded(attempts 2, as "", answer "to deferred", error "")`,
		historyAfterDefer,
	},
	{"runs of deferred", "attempt 1, attempt 2", "attempt 1, attempt 1 after a deferral"},
}

var deferredLastAttempt = []difference{
	{"failure events of deferred", "1", "0"},
	{"history of deferred", `failed(attempts 1, as "", answer "to deferred", error "deferred for 1s")`, historyAfterDefer},
	{"outcome of deferred", "failed", "succeeded"},
	{"runs of deferred", "attempt 1", "attempt 1, attempt 1 after a deferral"},
	{"starts of deferred", "1", "2"},
}

const historyAfterDefer = `deferred(attempts 0, as "", answer "to deferred", error "deferred for 1s"), ` +
	`succeeded(attempts 1, as "", answer "to deferred", error "")`

const eachStore = "(postgres|mysql|sqlite)"

// An intention fails the test unless every scenario that it matches shows all of its differences.
type intention struct {
	release     string
	scenarios   string // place/trouble/options, as a regular expression for the whole name
	reason      string
	differences []difference
}
