package metrics_test

import (
	"log"

	"github.com/hibiken/asynq"
	"github.com/prometheus/client_golang/prometheus"

	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/asynq/metrics"
	"github.com/waybill-go/waybill/store"
)

func ExampleNewQueueMetricsCollector() {
	var st store.Store // the store of your Outbox

	inspector, err := waybillasynq.NewInspector(st, asynq.RedisClientOpt{Addr: "localhost:6379"})
	if err != nil {
		log.Fatal(err)
	}
	prometheus.MustRegister(metrics.NewQueueMetricsCollector(inspector))
}
