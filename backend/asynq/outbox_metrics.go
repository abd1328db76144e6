package asynq

import (
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// Metrics observes the work of an Outbox. The Collector of package metrics implements it for Prometheus.
type Metrics interface {
	RelayHooks(lanes ...string) relay.Hooks
	WorkerHooks() worker.Hooks
}

type noMetrics struct{}

func (noMetrics) RelayHooks(...string) relay.Hooks { return relay.Hooks{} }
func (noMetrics) WorkerHooks() worker.Hooks        { return worker.Hooks{} }
