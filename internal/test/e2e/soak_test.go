//go:build soak

package e2e

import (
	"time"

	"github.com/waybill-go/waybill/internal/test/soak"
)

const (
	parallel    = "16" // ten of them are incidents, which wait for minutes
	loadGap     = 50 * time.Millisecond
	outageLasts = 30 * time.Second
	patience    = 12 * time.Minute
	racedOrders = 1500

	sqlBatch     = 30
	sqlKillGap   = 3 * time.Second
	serviceSteps = 24
)

var (
	fleetLasts   = soak.Longer(20 * time.Second)
	outageOrders = soak.Longer(500)
	sqlEvents    = soak.Longer(10_000)
	serviceSeeds = soak.Longer(2)
)

var fleetQueues = []string{"asynq", "local", "river", "rabbitmq"}
