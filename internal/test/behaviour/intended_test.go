//go:build system || soak

package behaviour

import "fmt"

const (
	release10 = "74301cee" // 0.10.0
	release11 = "79014ad7" // 0.11.0
)

// releases are the commits that the soak compares the checkout with, newest first. CI only uses the first one. After a
// release, put its commit here. When you remove one, remove its entries below too.
var releases = []string{release11, release10}

// intended lists where the checkout behaves differently on purpose. Any other difference fails the test, and the
// failure prints an entry that you can paste here. Users will notice these changes, so describe them in CHANGELOG.md too.
var intended = []intention{{
	release: release11, scenarios: eachStore + "/rate-limit/many",
	reason: "refused calls wait instead of getting smaller and smaller",
	differences: []difference{
		{"three quotas cleared the backlog", "false", "true"},
	},
}, {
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
