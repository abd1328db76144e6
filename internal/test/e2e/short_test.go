//go:build !soak

package e2e

import "time"

const (
	// Each test has several processes with their pools. A process that gets no connection
	// during its start exits.
	parallel = "4"

	fleetLasts   = 6 * time.Second
	outageLasts  = 2 * time.Second
	outageOrders = 150
	patience     = 2 * time.Minute // for the status to name a problem, and for its end
)

var fleetQueues = []string{"asynq", "local"}
