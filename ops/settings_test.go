package ops_test

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/ops"
)

type sharedQueue struct{ backend.TaskBackend }

func (sharedQueue) Depth(_ context.Context, queue string) (backend.Depth, error) {
	return backend.Depth{Foreign: queue == "waybill-default"}, nil
}

func TestForeignMessages(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		report, err := ops.Status(b.Context(), b.Store, sharedQueue{})
		if err != nil {
			b.Fatal(err)
		}
		if p := report.Problems; len(p) != 1 || p[0].Kind != "foreign_messages" || p[0].Lane != "default" {
			b.Errorf("problems: %+v", p)
		}
	})
}
