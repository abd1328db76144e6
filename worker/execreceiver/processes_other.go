//go:build unix && !linux && !darwin

package execreceiver

// processIDs finds nothing here, so only the program's own group counts as its session.
func processIDs() []int { return nil }

// isUnused can't tell on this system.
func isUnused(int) bool { return false }
