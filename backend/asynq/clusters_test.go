package asynq_test

import (
	"testing"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestBackendOnSentinel(t *testing.T) {
	t.Parallel()
	runSuite(t, services.OwnSentinel(t).URL)
}

func TestBackendOnCluster(t *testing.T) {
	t.Parallel()
	runSuite(t, services.OwnRedisCluster(t).URL)
}

func runSuite(t *testing.T, url string) {
	url += "&dial_timeout=20s&read_timeout=20s" // for a busy machine
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		b, err := asynq.Open(url, asynq.Options{Logger: setup.Log, CheckInterval: checkInterval})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { b.Close() })
		return backendtest.Harness{Backend: b, Queue: uniqueQueue(t), FIFO: true, Process: url}
	})
}
