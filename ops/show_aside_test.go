package ops_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestShowAdvisesNoRetryOfWhatCrashesWorkers(t *testing.T) {
	plainTest(t, takes(0), func(b *testBundle) {
		for _, lastError := range []string{"its worker died during its last run", "connection refused"} {
			b.fireKey("acme", 1)
			b.end("crm", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: lastError})
		}
		b.serve(1)
		time.Sleep(time.Second)
		contains(b.T, b.show(1), "set aside until", "`bridge --namespace waybill cancel delivery 1`")
		lacks(b.T, b.show(1), "retry", "--drain")
		contains(b.T, b.show(2), "$ bridge --namespace waybill retry --wait delivery 2")
	})
}
