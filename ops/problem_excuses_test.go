package ops_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// whileEndpointsAreDown lets minutes pass, in which each attempt of crm fails.
func (b *testBundle) whileEndpointsAreDown(minutes int) {
	running := processes()
	b.minutes(minutes, running, func() { b.end("crm", endpointDown) })
}

var (
	perEndpoint  = waybill.Flow{PerKey: waybill.Limit{Concurrency: 2}}
	endpointDown = store.Ack{
		Status: waybill.Pending, Deferred: true, Wait: 3 * time.Minute, Postpone: 3 * time.Minute,
		Error: stored.EndpointError + "connection refused",
	}
)

func TestASecondEndpointEndsTheExcuseOfTheFirst(t *testing.T) {
	flowTest(t, perEndpoint, takes(0), func(b *testBundle) {
		b.fireKey("acme", 1)
		b.whileEndpointsAreDown(16)
		b.fireKey("bolt", 1)
		b.end("crm", endpointDown)
		equal(b, "problems during a short outage", b.problems(), "")
		b.whileEndpointsAreDown(1)
		contains(b.T, b.problems(), "2 endpoints of crm are failing")
	})
}

// During a deployment, the worker of another release can get the message.
func TestAReleaseDoesNotEndTheExcuseOfAnEndpoint(t *testing.T) {
	flowTest(t, perEndpoint, takes(0), func(b *testBundle) {
		b.fireKey("acme", 1)
		b.whileEndpointsAreDown(1)
		b.fireKey("acme", 1)
		for range 3 {
			b.whileEndpointsAreDown(6)
			const release = `UPDATE waybill_delivery SET last_error = ? WHERE last_error <> ''`
			if _, err := b.DB().ExecContext(b.Context(), release, store.NotRun+"the receiver is not declared"); err != nil {
				b.Fatal(err)
			}
			equal(b, "problems", b.problems(), "")
		}
	})
}

func TestLostRunsAreNoProblemDuringAPause(t *testing.T) {
	plainTest(t, takes(0), func(b *testBundle) {
		b.fireKey("acme", 1)
		take(b.T, b.Store, "killed:7:aa")
		b.serve(4)
		time.Sleep(time.Minute)
		contains(b.T, b.problems(), "lost_runs")
		if _, err := ops.Pause(b.Context(), b.Store, store.PauseRequest{Receiver: "crm", Reason: "maintenance"}); err != nil {
			b.Fatal(err)
		}
		equal(b, "problems", b.problems(), "")
	})
}
