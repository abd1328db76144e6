//go:build system || soak

package behaviour

const (
	release8 = "432d472f" // 0.8.0
	release9 = "8b2c6d6c" // 0.9.0
)

// releases are the commits that the soak compares the checkout with, newest first. CI only uses the first one. After a
// release, put its commit here. When you remove one, remove its entries below too.
var releases = []string{release9, release8}

// intended lists where the checkout behaves differently on purpose. Any other difference fails the test, and the
// failure prints an entry that you can paste here. Users will notice these changes, so describe them in CHANGELOG.md too.
var intended = []intention{{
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
}, {
	release: release8, scenarios: "mysql/backlog/max-conns",
	reason: "0.8.0 couldn't limit its connections",
	differences: []difference{
		{"runs at once, in each process", "8", "2"},
	},
}, {
	release: release8, scenarios: eachStore + "/success-after-lease/short-lease",
	reason: "a worker keeps the lease of a run that is still going",
	differences: []difference{
		{"starts of slow", "2", "1"},
	},
}, {
	release: release8, scenarios: "(postgres|outbox)/full-pool/short-timeout",
	reason: "a timeout while waiting for the pool doesn't use up an attempt",
	differences: []difference{
		{"attempts of first", "2", "1"},
		{"attempts of next", "2", "1"},
		{"attempts of other", "2", "1"},
	},
}, {
	release: release8, scenarios: "postgres/full-pool/one-attempt",
	reason: "the only attempt doesn't start while the pool is stuck",
	differences: []difference{
		{"runs at once, in each process", "3", "0"},
	},
}, {
	release: release8, scenarios: eachStore + "/endless-hang/short-lease",
	reason: "hanging runs count as attempts, so the fourth no longer waits to run alone",
	differences: []difference{
		{"attempts of hanging", "0", "4"},
		{"failure events of hanging", "0", "1"},
		{"outcome of hanging", "unfinished", "failed"},
		{"runs at once, in each process", "3", "4"},
		{"starts of hanging", "3", "4"},
	},
}, {
	release: release8, scenarios: eachStore + "/hang-after-stop/defaults",
	reason: "a stop releases the runs that don't return",
	differences: []difference{
		{"attempts of hanging", "0", "1"},
		{"outcome of hanging", "unfinished", "succeeded"},
		{"starts of hanging", "1", "2"},
	},
}, {
	release: release8, scenarios: eachStore + "/missing-members/defaults",
	reason: "a batch with such a member would end at once",
	differences: []difference{
		{"a batch accepts an id that was never issued", "true", "false"},
	},
}, {
	release: release8, scenarios: eachStore + "/crash-loop/defaults",
	reason: "killed runs restart within seconds, and so run apart after three quick kills",
	differences: []difference{
		{"runs at once, in each process", "6, 0, 0, 6", "6, 6, 6, 1"},
		{"starts of harmless", "2, 2, 2, 2, 2, 2", "3, 3, 3, 3, 3, 4"},
	},
}}

const eachStore = "(postgres|mysql|sqlite)"

// An intention fails the test unless every scenario that it matches shows all of its differences.
type intention struct {
	release     string
	scenarios   string // place/trouble/options, as a regular expression for the whole name
	reason      string
	differences []difference
}
