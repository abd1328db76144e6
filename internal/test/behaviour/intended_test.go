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
var intended = []intention{}

// An intention fails the test unless every scenario that it matches shows all of its differences.
type intention struct {
	release     string
	scenarios   string // place/trouble/options, as a regular expression for the whole name
	reason      string
	differences []difference
}
