//go:build soak

package protocoltest

import "github.com/waybill-go/waybill/internal/test/soak"

var (
	checksOnSQLite  = soak.Longer(60)
	checksOnServers = soak.Longer(30)
	checksInMemory  = soak.Longer(400)
)

const (
	checksOnWeak   = 50000 // at most, because the first failure ends the test
	stepsOnAverage = "120"
)
