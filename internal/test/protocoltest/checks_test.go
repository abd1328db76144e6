//go:build !soak

package protocoltest

// These numbers take seconds. Those of the soak test take minutes.
const (
	checksOnSQLite   = 30
	checksOnPostgres = 12
	checksInMemory   = 200
	checksOnWeak     = 3000 // largest number, because the first failure ends the test
	stepsOnAverage   = "80"
)
