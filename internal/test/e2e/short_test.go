//go:build system && !soak

package e2e

import "time"

const (
	// Each test has several processes with their pools. A process that gets no connection
	// during its start exits.
	parallel = "4"

	fleetLasts   = 4 * time.Second
	loadGap      = 200 * time.Millisecond // between two batches of orders
	outageLasts  = 2 * time.Second
	outageOrders = 50
	racedOrders  = 100
	patience     = 2 * time.Minute // for the status to name a problem, and for its end

	sqlEvents    = 300
	sqlBatch     = 5           // the most events in a transaction
	sqlKillGap   = time.Second // the longest time between two kills
	serviceSteps = 4           // random ones, besides the deployments
	serviceSeeds = 1
)

var fleetQueues = []string{"asynq", "local"}
