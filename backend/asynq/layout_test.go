package asynq_test

import (
	"errors"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// The test is not parallel, because it replaces layout.Verify.
func TestStartRefusesOtherLayout(t *testing.T) {
	b := setupOutbox(t)
	verify := layout.Verify
	defer func() { layout.Verify = verify }()
	for _, want := range []error{nil, errors.New("another layout")} {
		layout.Verify = func() error { return want }
		_, errBackend := asynq.NewFromRedisClient(b.redis)
		_, errOutbox := asynq.NewOutboxFromRedisClient(b.store, b.redis, hibiken.Config{})
		_, errInspector := asynq.NewInspectorFromRedisClient(b.store, b.redis)
		for name, err := range map[string]error{"Backend": errBackend, "Outbox": errOutbox, "Inspector": errInspector} {
			if !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	}
}
