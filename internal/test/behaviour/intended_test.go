//go:build system || soak

package behaviour

import "fmt"

const (
	release9  = "8b2c6d6c" // 0.9.0
	release10 = "74301cee" // 0.10.0
)

// releases are the commits that the soak compares the checkout with, newest first. CI only uses the first one. After a
// release, put its commit here. When you remove one, remove its entries below too.
var releases = []string{release10, release9}

// intended lists where the checkout behaves differently on purpose. Any other difference fails the test, and the
// failure prints an entry that you can paste here. Users will notice these changes, so describe them in CHANGELOG.md too.
var intended = []intention{{
	release: release10, scenarios: eachStore + "/bad-event/many(-order)?",
	reason: "a failed call is an error, and not a deferral",
	differences: []difference{
		{"history of 1", splitHistory("deferred", 1, 8), splitHistory("retry", 1, 8)},
		{"history of 5", splitHistory("deferred", 5, 4, 2), splitHistory("retry", 5, 4, 2)},
		{
			"runs of 1", "attempt 1 in [1, 2, 3, 4, 5, bad, 7, 8], attempt 1 after a deferral in [1, 2, 3, 4]",
			"attempt 1 in [1, 2, 3, 4, 5, bad, 7, 8], attempt 1 in [1, 2, 3, 4]",
		},
		{
			"runs of 5",
			"attempt 1 in [1, 2, 3, 4, 5, bad, 7, 8], attempt 1 in [5, bad, 7, 8], " +
				"attempt 1 after a deferral in [5, bad], attempt 1 after a deferral in [5]",
			"attempt 1 in [1, 2, 3, 4, 5, bad, 7, 8], attempt 1 in [5, bad, 7, 8], attempt 1 in [5, bad], attempt 1 in [5]",
		},
	},
}, {
	release: release9, scenarios: "mysql/backlog/on-tx",
	reason: "without MaxConns, each run gets a connection",
	differences: []difference{
		{"runs at once, in each process", "3", "8"},
		{"the other lane kept working", "false", "true"},
	},
}, {
	release: release9, scenarios: "mysql/backlog/max-conns",
	reason: "a busy lane leaves a connection for the other one",
	differences: []difference{
		{"runs at once, in each process", "3", "2"},
		{"the other lane kept working", "false", "true"},
	},
}, {
	release: release9, scenarios: eachStore + "/late-success/short-timeout",
	reason: "a success within the first lease counts",
	differences: []difference{
		{"attempts of slow", "2", "1"},
		{"starts of slow", "2", "1"},
	},
}, {
	release: release9, scenarios: eachStore + "/late-success/one-attempt",
	reason: "a success within the first lease counts",
	differences: []difference{
		{"failure events of slow", "1", "0"},
		{"outcome of slow", "failed", "succeeded"},
	},
}, {
	release: release9, scenarios: "postgres/busy-pool/one-attempt",
	reason: "only a stuck pool holds a run back",
	differences: []difference{
		{"the jobs finished while the pool was busy", "false", "true"},
	},
}, {
	release: release9, scenarios: eachStore + "/endless-hang/short-lease",
	reason: "a delivery fails once four of its runs hang",
	differences: []difference{
		{"failure events of hanging", "0", "1"},
		{"outcome of hanging", "unfinished", "failed"},
		{"runs at once, in each process", "5", "4"},
		{"starts of hanging", "5", "4"},
	},
}, {
	release: release9, scenarios: eachStore + "/success-after-stop/.*",
	reason: "a success just after a stop counts",
	differences: []difference{
		{"starts of slow", "2", "1"},
	},
}, {
	release: release9, scenarios: eachStore + "/missing-members/defaults",
	reason: "a pruned member is still a real one",
	differences: []difference{
		{"a batch accepts a pruned member", "false", "true"},
	},
}, {
	release: release9, scenarios: eachStore + "/crash-loop/defaults",
	reason: "jobs that have lost three runs run beside ordinary work",
	differences: []difference{
		{"attempts of healthy", "0, 0", "1, 1"},
		{"outcome of healthy", "unfinished, unfinished", "succeeded, succeeded"},
		{"starts of healthy", "0, 0", "1, 1"},
		{"the other lane kept working", "false", "true"},
	},
}}

const eachStore = "(postgres|mysql|sqlite)"

// splitHistory returns the history of a job that has led failed calls of the given sizes, and has then succeeded.
func splitHistory(outcome string, job int, sizes ...int) (history string) {
	const failed = `%s(attempts 0, as "", answer "", error "the service is down (in a call with %d events, which will be split)"), `
	for _, size := range sizes {
		history += fmt.Sprintf(failed, outcome, size)
	}
	return history + fmt.Sprintf(`succeeded(attempts 1, as "", answer "to %d", error "")`, job)
}

// An intention fails the test unless every scenario that it matches shows all of its differences.
type intention struct {
	release     string
	scenarios   string // place/trouble/options, as a regular expression for the whole name
	reason      string
	differences []difference
}
