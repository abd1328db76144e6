package amqp_test

import (
	"testing"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestCheckTriesThePermissionsOfItsRole(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		b := setup(t, opts, "")
		b.enqueueAgain(t, messages(1, 3))
		broker := services.BrokerOf(t, b.url)
		writer, reader := open(t, broker.User(queue, `^amq\.default$`, "^$"), opts), open(t, broker.User(queue, "^$", queue), opts)
		relay, worker := ready.As(t.Context(), ready.Relay), ready.As(t.Context(), ready.Worker)
		wantError(t, writer.Check(worker, queue), "403", "let the user read")
		wantError(t, reader.Check(relay, queue), "403", "let the user write")
		wantError(t, open(t, broker.User(queue, "^$", "^$"), opts).Check(t.Context(), queue), "403")
		for i, err := range []error{
			writer.Check(relay, queue), reader.Check(worker, queue), writer.Check(t.Context(), queue), reader.Check(t.Context(), queue),
		} {
			if err != nil {
				t.Errorf("check %d: %v", i, err)
			}
		}
		awaitQueue(t, b.connect(t), 3, 0)
	})
}
