//go:build race

package bridge_test

// With the race detector, SQLite makes a scenario about 20 times slower.
func init() { seeds = 2 }
