//go:build soak

package e2e

import "time"

const (
	fleetLasts   = 4 * time.Minute
	outageLasts  = 30 * time.Second
	outageOrders = 5000
	patience     = 12 * time.Minute
)

var fleetQueues = []string{"asynq", "local", "river", "rabbitmq"}
