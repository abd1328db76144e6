package ops_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var onlyLatest = waybill.Flow{Ordered: true, Latest: true}

func TestShowNamesTheReplacingDelivery(t *testing.T) {
	flowTest(t, onlyLatest, takes(0), func(b *testBundle) {
		b.fireKey("acme", 3)
		b.serve(2)
		time.Sleep(time.Minute)
		contains(t, b.show(1), "Not delivered to crm (acme): replaced at 00:00", "by delivery 3", "$ bridge --namespace waybill show delivery 3")
		equal(b, "flow", b.crm().Flow.String(), "ordered, only the latest")

		_, err := ops.Attempt(b.Context(), b.Store, 1, waybill.Cancelled, time.Minute, ops.Action{By: "ada"})
		wantError(b, err, "a newer event has replaced it", "bridge --namespace waybill show delivery 3")
		d, err := ops.Delivery(b.Context(), b.Store, 1, false)
		if err != nil || d.ReplacedBy != 3 || len(d.Done) != 1 || d.Done[0].Action != "retry" {
			t.Errorf("got %+v, %v: want it replaced by 3, and only the retry as the work of an operator", d, err)
		}
	})
}

// Two events arrive in each second, and a run takes ten seconds. With order alone, that is a growing backlog.
func TestReplacedDeliveriesAreNoProblem(t *testing.T) {
	flowTest(t, onlyLatest, takes(10*time.Second), func(b *testBundle) {
		b.serve(2)
		for range 40 {
			b.fireKey("acme", 10)
			time.Sleep(5 * time.Second)
		}
		equal(b, "problems", b.problems(), "")
		if crm := b.crm(); crm.Waiting > 1 || crm.Failed > 0 || crm.DoneIn > 30 {
			t.Errorf("%d wait and %d have failed, done in %.0f s: want at most one run more", crm.Waiting, crm.Failed, crm.DoneIn)
		}
	})
}

func TestBacklogOfAPauseCausesOneRun(t *testing.T) {
	var ran []int64
	record := func(d *waybill.Delivery) error {
		ran = append(ran, d.ID)
		return nil
	}
	flowTest(t, onlyLatest, record, func(b *testBundle) {
		request := store.PauseRequest{Lane: "crm-lane", For: time.Minute, By: "ada", Reason: "a move"}
		if _, err := ops.Pause(b.Context(), b.Store, request); err != nil {
			t.Fatal(err)
		}
		stop := b.serve(2)
		for range 10 {
			b.fireKey("acme", 50)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		stop()
		equal(b, "runs", ran, []int64{500})
	})
}
