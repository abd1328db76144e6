package backendtest_test

import (
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/backendtest"
)

func ExampleRun() {
	var (
		t    *testing.T                           // the parameter of your test
		open func(*testing.T) backend.TaskBackend // opens your adapter on an empty server
	)

	backendtest.Run(t, func(t *testing.T, _ backendtest.Setup) backendtest.Harness {
		return backendtest.Harness{Backend: open(t), FIFO: true}
	})
}
