//go:build race

package budget

// The race detector makes sync.Pool drop its objects at random.
const allocationsRepeat = false
