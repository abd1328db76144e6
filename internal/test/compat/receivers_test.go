package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/worker/execreceiver"
)

// delivery has fixed values, so the facts also cover how the idempotency key is calculated.
func delivery() *waybill.Delivery {
	return &waybill.Delivery{
		ID: 42, Receiver: "crm.sync", Target: "shop ü", Attempt: 3, Lease: time.Minute,
		Event: &waybill.Event{
			ID: 7, Name: "order.placed", Version: 2, Payload: []byte(`{"id":1}`), CorrelationID: "order-1",
			UID: "1f0c2a4e-7e1d-4b0e-9d5a-2f5f8f6f4a01", OccurredAt: message.ClaimedAt, RecordedAt: message.ClaimedAt,
		},
	}
}

func TestCompatibleCommandReceiver(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	run, err := execreceiver.New(execreceiver.Config{Dir: folder, Command: []string{"sh", "-c", `{ env | grep ^WAYBILL_; printf 'input '; cat; } >seen`}})
	check(t, err)
	check(t, run(t.Context(), delivery()))
	seen, err := os.ReadFile(filepath.Join(folder, "seen"))
	check(t, err)
	Check(t, "receiver-exec", strings.Split(string(seen), "\n"))
}
