//go:build soak

package protocoltest

import "github.com/waybill-go/waybill/internal/test/soak"

var (
	checksOnSQLite   = soak.Longer(150)
	checksOnPostgres = soak.Longer(40)
	checksInMemory   = soak.Longer(1000)
)

const (
	checksOnWeak   = 50000
	stepsOnAverage = "120"
)
