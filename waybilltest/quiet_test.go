package waybilltest

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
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
