package waybilltest

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

func TestStopOfAWorkerCancelsNoStatement(t *testing.T) {
	t.Parallel()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	st := quiet{SQLite(t, waybill.NewRegistry("shop"))}
	if err := st.AddTally(stopped, []store.Tally{{Receiver: "mail", Succeeded: 1}}); err != nil {
		t.Error(err)
	}
}

// Such a write would use the test's transaction during a run, and the worker's stop would cancel it.
func TestAWorkerDoesNotRecordThatItIsRunning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "mail", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error {
			time.Sleep(time.Second)
			return nil
		}})
		st := SQLite(t, reg)
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "order.placed", Version: 1, Payload: []byte(`{}`)}); err != nil {
			t.Fatal(err)
		}
		delivered := Deliver(t, st)
		records, err := owners.Read(t.Context(), st.Tables())
		if err != nil || delivered.Succeeded != 1 {
			t.Fatal(delivered, err)
		}
		if facts := records.Facts(owners.RunningKind); len(facts) > 0 {
			t.Errorf("it has recorded %v", facts)
		}
	})
}
