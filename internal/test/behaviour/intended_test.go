//go:build system || soak

package behaviour

// intended lists where the checkout behaves differently from the last release on purpose. Any other difference fails the
// test, and the failure prints an entry that you can paste here. Users will notice these changes, so describe them in
// CHANGELOG.md too. Empty the list after each release.
var intended = []intention{}

// An intention fails the test unless every scenario that it matches shows all of its differences.
type intention struct {
	scenarios   string // place/trouble/options, as a regular expression for the whole name
	reason      string
	differences []difference
}
