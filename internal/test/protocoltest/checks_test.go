//go:build !soak

package protocoltest

// These numbers take seconds. Those of the soak test take minutes.
const (
	checksOnSQLite  = 15
	checksOnServers = 8
	checksInMemory  = 50
	stepsOnAverage  = "80"
)
