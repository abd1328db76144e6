package asynq_test

import (
	"bytes"
	"context"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// decrypting changes the payloads that it reads.
type decrypting struct{ store.Store }

func (s decrypting) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	events, err := s.Store.Events(ctx, filter)
	for _, event := range events {
		event.Payload = bytes.ReplaceAll(event.Payload, []byte("sealed"), []byte("opened"))
	}
	return events, err
}

func TestOutboxSendsAPayloadAsAWrapperHasChangedIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		var runs diary
		b.mux.HandleFunc("sync", func(_ context.Context, task *hibiken.Task) error {
			runs.add("%s", task.Payload())
			return nil
		})
		b.outbox = b.outboxOn(decrypting{b.store}, b.config)
		b.enqueue(hibiken.NewTask("sync", []byte(`"sealed"`)))
		b.start()
		b.await(1)
		b.wantRuns(&runs, `"opened"`)
	})
}
