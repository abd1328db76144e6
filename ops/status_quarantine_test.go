package ops_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/store"
)

func TestAQuarantinedTypeDoesNotMakeItsQueueLookPaused(t *testing.T) {
	t.Parallel()
	for cause, want := range map[string]string{store.Quarantined: "", "": "paused"} {
		t.Run("cause "+cause, func(t *testing.T) {
			flowTest(t, waybill.Flow{Ordered: true}, takes(0), func(b *testBundle) {
				pause := &flow.Pause{By: "ann", Since: time.Now(), Until: time.Now().Add(time.Hour), Cause: cause}
				setting := flow.Setting{Receiver: "crm", Scope: flow.OneKey, Target: "thumb", Pause: pause}
				if err := flowrows.TableOf(b.Store).SetLimit(b.Context(), setting); err != nil {
					b.Fatal(err)
				}
				b.serve(2)
				b.fireKey("thumb", 2)
				b.fireKey("mail", 2)
				time.Sleep(15 * time.Second)
				equal(b, "state", b.crm().State, want)
			})
		})
	}
}
