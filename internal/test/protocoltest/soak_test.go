//go:build soak

package protocoltest

const (
	checksOnSQLite   = 10000
	checksOnPostgres = 1000
	checksInMemory   = 50000
	checksOnWeak     = 50000
	stepsOnAverage   = "120"
)
