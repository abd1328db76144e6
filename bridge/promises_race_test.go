//go:build race

package bridge_test

// With the race detector, a scenario is several times slower.
func init() { seeds = 2 }
