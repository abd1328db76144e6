package metrics_test

import (
	"context"
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/store"
)

func ExampleNew() {
	var (
		ctx   context.Context     // cancel it on SIGTERM
		st    store.Store         // from postgres.Open, mysql.Open or sqlite.Open
		queue backend.TaskBackend // such as the result of asynq.Open
	)

	collector := metrics.New(metrics.Config{Store: st, Queue: queue, Backlog: true})
	prometheus.MustRegister(collector) // serve it with promhttp, as you do your other metrics
	options := bridge.Options{RelayHooks: collector.RelayHooks(), WorkerHooks: collector.WorkerHooks()}
	if err := bridge.Run(ctx, st, queue, options); err != nil {
		log.Fatal(err)
	}
}
